import FlotillaWire

extension LogTerms {
    /// Returns how many of the received entries, counted from the first, this log already contains. Entries at or
    /// before `baseIndex` are committed, so they are assumed to match.
    ///
    /// - Parameters:
    ///   - previous: The index before the first received entry. Must not be after the end of this log.
    ///   - newRuns: The terms of the received entries, starting directly after `previous`.
    ///   - last: The index of the last received entry.
    func sharedCount(after previous: LogIndex, _ newRuns: [TermRun], through last: LogIndex) -> Int {
        guard last > baseIndex else { return last - previous }
        var index = max(previous, baseIndex).next
        for position in newRuns.indices {
            let end = position + 1 < newRuns.count ? newRuns[position + 1].first.previous : last
            while index <= end {
                guard index <= lastIndex else { return index - previous - 1 }
                let own = self.position(of: index)
                guard runs[own].term == newRuns[position].term else { return index - previous - 1 }
                index = min(self.end(ofRunAt: own), end).next
            }
        }
        return last - previous
    }

    /// Returns the last index at or before `index` whose term is at most `term`. The result is at least `baseIndex`,
    /// unless `index` is lower than `baseIndex`.
    ///
    /// Terms never decrease within a log, so every entry after the result through `index` has a higher term and cannot
    /// match a log that has `term` at `index`. Conflict resolution therefore takes one step per term instead of one
    /// step per entry (Ongaro and Ousterhout 2014, end of section 5.3).
    func lastIndex(notAfter index: LogIndex, termAtMost term: Term) -> LogIndex {
        var index = min(index, lastIndex)
        for run in runs.reversed() where run.first <= index {
            if run.term <= term { return index }
            index = run.first.previous
        }
        return index
    }
}
