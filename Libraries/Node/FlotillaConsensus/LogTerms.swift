import FlotillaWire

/// A sequence of consecutive log entries with the same term. A run ends where the next run begins.
@usableFromInline
package struct TermRun: Hashable, Sendable {
    /// The index of the first entry.
    @usableFromInline package var first: LogIndex
    /// The term of every entry in the run.
    @usableFromInline package var term: Term

    /// Creates a run of entries with `term` that begins at index `first`.
    @inlinable
    package init(first: LogIndex, term: Term) {
        self.first = first
        self.term = term
    }
}

/// The terms of all entries of a log, run-length encoded.
///
/// The consensus algorithm needs only the terms of the entries. They take little memory however long the log is, so
/// comparing logs and granting votes never requires a disk read.
@usableFromInline
package struct LogTerms: Hashable, Sendable {
    /// The index before the first entry: the last compacted index, or zero if the log has never been compacted.
    package private(set) var baseIndex: LogIndex
    /// The term of the entry at `baseIndex`.
    package private(set) var baseTerm: Term
    /// The runs of entries with equal terms, in ascending order of index and term. The first run begins directly after
    /// `baseIndex`.
    package private(set) var runs: [TermRun] = [] { didSet { lastRun = runs.last } }
    /// A copy of `runs.last`. Most lookups concern the last run, and the copy saves them from loading the array from
    /// memory.
    private var lastRun: TermRun?
    /// The index of the last entry, or `baseIndex` if the log is empty.
    @usableFromInline package private(set) var lastIndex: LogIndex

    /// Creates an empty log whose first entry will follow `baseIndex`.
    package init(baseIndex: LogIndex = .zero, baseTerm: Term = .zero) {
        self.baseIndex = baseIndex
        self.baseTerm = baseTerm
        lastIndex = baseIndex
    }

    /// The term of the last entry, or `baseTerm` if the log is empty.
    package var lastTerm: Term { lastRun?.term ?? baseTerm }

    /// Whether the log has no entry after `baseIndex`.
    package var isEmpty: Bool { runs.isEmpty }

    /// Returns the term at `index`, or `nil` if `index` is before `baseIndex` or after `lastIndex`.
    package func term(at index: LogIndex) -> Term? {
        guard index >= baseIndex, index <= lastIndex else { return nil }
        guard index > baseIndex else { return baseTerm }
        if let lastRun, lastRun.first <= index { return lastRun.term }
        return runs[position(of: index)].term
    }

    /// Returns the index of the first entry with `term`, or `nil` if no entry after `baseIndex` has that term.
    package func firstIndex(of term: Term) -> LogIndex? {
        runs.last { $0.term == term }?.first
    }

    /// Returns the last index whose term is at most `term`, or `baseIndex` if there is no such entry.
    package func lastIndex(termAtMost term: Term) -> LogIndex { lastIndex(notAfter: lastIndex, termAtMost: term) }

    /// Appends `count` entries with `term`, which must not be lower than `lastTerm`.
    package mutating func append(count: Int, term: Term) {
        precondition(count > 0 && term >= lastTerm, "\(count) entries of term \(term) behind \(self)")
        if lastRun?.term != term { runs.append(TermRun(first: lastIndex.next, term: term)) }
        lastIndex = lastIndex + count
    }

    /// Appends those entries of `newRuns` that come after the end of the log, through `last`. The runs must ascend and
    /// leave no gap after the log.
    package mutating func append(_ newRuns: [TermRun], through last: LogIndex) {
        for position in newRuns.indices where lastIndex < last {
            let end = position + 1 < newRuns.count ? newRuns[position + 1].first.previous : last
            guard end > lastIndex else { continue }
            precondition(newRuns[position].first <= lastIndex.next, "runs \(newRuns) leave a gap behind \(self)")
            append(count: end - lastIndex, term: newRuns[position].term)
        }
    }

    /// Removes the entries from `index` on. `index` must be greater than `baseIndex`.
    package mutating func truncate(from index: LogIndex) {
        precondition(index > baseIndex, "truncation of \(self) from \(index), at or before its base")
        guard index <= lastIndex else { return }
        while let last = runs.last, last.first >= index { runs.removeLast() }
        lastIndex = index.previous
    }

    /// Discards the entries through `index`, which becomes the new `baseIndex`. Does nothing if `index` is at or before
    /// `baseIndex`.
    package mutating func compact(through index: LogIndex) {
        guard index > baseIndex else { return }
        precondition(index <= lastIndex, "compaction of \(self) through \(index), behind its end")
        let run = position(of: index)
        let isWhole = end(ofRunAt: run) == index
        baseTerm = runs[run].term
        baseIndex = index
        runs.removeFirst(isWhole ? run + 1 : run)
        if !isWhole { runs[0].first = index.next }
    }

    /// Returns the position in `runs` of the run that contains `index`, which must be the index of an entry after
    /// `baseIndex`.
    func position(of index: LogIndex) -> Int {
        var low = 0
        var high = runs.count - 1
        if runs[high].first <= index { return high }
        while low < high {
            let middle = (low + high + 1) / 2
            if runs[middle].first <= index { low = middle } else { high = middle - 1 }
        }
        return low
    }

    /// Returns the last log index of `runs[position]`.
    func end(ofRunAt position: Int) -> LogIndex {
        position + 1 < runs.count ? runs[position + 1].first.previous : lastIndex
    }
}

extension LogTerms: CustomStringConvertible {
    /// The index range of each term, for example `[1...3 of term 1, 4...5 of term 4]`.
    @usableFromInline package var description: String {
        let base = baseIndex == .zero ? [] : ["base \(baseIndex) of term \(baseTerm)"]
        let parts = runs.indices.map { "\(runs[$0].first)...\(end(ofRunAt: $0)) of term \(runs[$0].term)" }
        return "[" + (base + parts).joined(separator: ", ") + "]"
    }
}
