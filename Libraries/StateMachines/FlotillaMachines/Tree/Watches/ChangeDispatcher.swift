import DequeModule

/// Serves all watches that one client has on a tree from one query. It sends nothing itself: its owner sends `request()`
/// as a `WatchPace` says, one at a time, and passes each answer to `receive`.
///
/// A watch is a cursor. It reads from a buffer that all share. If the buffer lacks what it needs, it asks the tree.
package struct ChangeDispatcher: Sendable {
    /// What a watch does next.
    package enum Next: Equatable {
        /// It has moved past these changes.
        case page(Tree.ChangePage)
        /// It sends a consistent query, and passes the end of the answer to `move`.
        case fetch(Tree.ChangeRequest)
        /// It waits until `receive` names it.
        case wait
    }

    private struct Watch {
        let ranges: [Tree.KeyRange]
        /// The end of what it was given.
        var given: Tree.Position
        /// It has no change from `given` up to here.
        var cursor: Tree.Position
        /// From where on the dispatcher has asked for its ranges.
        var coveredFrom: Tree.Position?
    }

    /// A lower limit holds from the next answer on.
    package var bufferLimit: Int
    private let pageLimit: Int
    private var watches: [Int: Watch] = [:]
    private var lastNumber = 0
    /// The watches that may have changes before `position`. The others cost nothing until a change concerns them.
    private var behind: Set<Int> = []
    /// The watches that also want pages without changes.
    private var wantingProgress: Set<Int> = []
    /// The watches that want such a page as soon as there is a new revision. The others get it within a second.
    private var hurrying: Set<Int> = []
    /// The watches that no request has covered yet.
    private var uncovered: Set<Int> = []
    private var ranges = WatchedRanges()
    /// Whether the last answer had nothing for any watch.
    private var isQuiet = false
    /// Whether the open request may wait in the node until its ranges have changes.
    private var isWaitingForNews = false
    private var hasDroppedAnswer = false
    /// Where the next request begins.
    private var position: Tree.Position
    /// The watched changes from `bufferStart` up to `position`.
    private var buffer: Deque<Tree.Change> = []
    private var bufferStart: Tree.Position
    package private(set) var bufferBytes = 0

    /// - Parameters:
    ///   - revision: a revision that the tree has reached.
    ///   - pageLimit: the most changes in an answer; 0 for full pages.
    package init(after revision: Int64, bufferLimit: Int = 64 << 20, pageLimit: Int = 0) {
        position = Tree.Position(revision: revision + 1)
        bufferStart = position
        self.bufferLimit = bufferLimit
        self.pageLimit = pageLimit
    }

    // MARK: Watches

    /// The watch fetches what the answer to the open request leaves out. See also `needsNewRequest`.
    ///
    /// - Returns: the number of the watch.
    package mutating func add(_ ranges: [Tree.KeyRange], from start: Tree.Position, wantsProgress: Bool) -> Int {
        lastNumber += 1
        watches[lastNumber] = Watch(ranges: ranges, given: start, cursor: start)
        behind.insert(lastNumber)
        uncovered.insert(lastNumber)
        if wantsProgress { wantingProgress.insert(lastNumber) }
        return lastNumber
    }

    /// Has a watch get a page for each new revision at once, even if only other keys have changed.
    package mutating func setHurries(_ hurries: Bool, for number: Int) {
        if hurries, watches[number] != nil { hurrying.insert(number) } else { hurrying.remove(number) }
    }

    /// The dispatcher's newest whole revision, if a watch has all its changes up to there; `nil` if it is behind or ahead.
    package func progress(of number: Int) -> Int64? {
        guard let cursor = watches[number]?.cursor else { return nil }
        return cursor == position || cursor < position && !behind.contains(number) ? position.revision - 1 : nil
    }

    package mutating func remove(_ number: Int) {
        guard watches.removeValue(forKey: number) != nil else { return }
        behind.remove(number)
        uncovered.remove(number)
        wantingProgress.remove(number)
        hurrying.remove(number)
        ranges.noteEndedWatch()
    }

    package mutating func next(for number: Int) -> Next {
        guard let watch = watches[number] else { return .wait }
        var page = Tree.ChangePage(changes: [], next: max(watch.cursor, position))
        if behind.contains(number), watch.cursor < position {
            guard let covered = watch.coveredFrom, watch.cursor >= max(covered, bufferStart) else {
                return .fetch(Tree.ChangeRequest(from: watch.cursor, in: watch.ranges, limit: pageLimit))
            }
            page = buffered(for: watch)
        }
        move(number, to: page.next)
        let hasNews = !page.changes.isEmpty || page.next < position
        let wantsProgress = wantingProgress.contains(number) || hurrying.contains(number)
        return hasNews || page.next > watch.given && wantsProgress ? .page(page) : .wait
    }

    /// A short page, since a reader that stops keeps it.
    private func buffered(for watch: Watch) -> Tree.ChangePage {
        var (changes, budget) = ([Tree.Change](), TreeBudget(bytes: 64 << 10))
        for change in buffer[buffer.firstPosition { $0.position >= watch.cursor }...] {
            if budget.isSpent { return Tree.ChangePage(changes: changes, next: change.position) }
            let isWatched = watch.ranges.contains { $0.contains(change.key) }
            if isWatched { changes.append(change) }
            budget.spend(bytes: isWatched ? change.byteCount : 0)
        }
        return Tree.ChangePage(changes: changes, next: position)
    }

    /// Notes that a watch has all its changes before a position.
    package mutating func move(_ number: Int, to next: Tree.Position) {
        watches[number]?.given = next
        watches[number]?.cursor = next
        if next >= position, !uncovered.contains(number) { behind.remove(number) }
    }

    // MARK: The shared query

    /// The next query; `nil` without watches.
    ///
    /// - Parameter mayWait: whether the node may hold it back until it has news.
    package mutating func request(mayWait: Bool = false) -> Tree.ChangeRequest? {
        guard !watches.isEmpty else { return nil }
        isWaitingForNews = mayWait && isQuiet && uncovered.isEmpty && hurrying.isEmpty
        ranges.tidy { [watches] in watches[$0] != nil }
        ranges.add(uncovered.sorted().flatMap { number in (watches[number]?.ranges ?? []).map { ($0, number) } })
        for number in exchange(&uncovered, with: []) { watches[number]?.coveredFrom = position }
        var request = Tree.ChangeRequest(from: position, in: ranges.cover, limit: pageLimit)
        request.waitsForNews = isWaitingForNews
        return request
    }

    /// Whether the owner should give up the open request. A watch would otherwise wait for up to a second.
    package var needsNewRequest: Bool { isWaitingForNews && !(uncovered.isEmpty && hurrying.isEmpty) }

    /// Takes the answer to the last request.
    ///
    /// - Returns: the watches that may have something to do, and what `WatchPace` needs to know.
    package mutating func receive(_ reply: Tree.Reply) -> (woken: [Int], hasNews: Bool, hasMore: Bool) {
        // Each new watch would fetch what this answer has left out. For many, it is cheaper to ask once more for all.
        hasDroppedAnswer = uncovered.count > 8 && !hasDroppedAnswer
        if hasDroppedAnswer { return ([], true, true) }
        if behind.isEmpty { dropBuffer() }
        // Reading a set takes as long as its capacity, which stays after many watches have left it.
        if behind.capacity > 8 * behind.count + 64 { behind = Set(Array(behind)) }
        var hasNews = false
        if case .changes(let page) = reply.outcome {
            for change in page.changes where keep(change) { hasNews = true }
            position = page.next
            trimBuffer()
        } else {
            // The position is compacted. Each watch finds out by its own query whether it has lost anything.
            for number in Array(watches.keys) { fallBehind(number, at: position) }
            position = max(position, Tree.Position(revision: reply.revision + 1))
            dropBuffer()
        }
        isQuiet = !hasNews && position.revision > reply.revision
        return (behind.union(wantingProgress).union(hurrying).sorted(), hasNews, position.revision <= reply.revision)
    }

    /// - Returns: whether anybody watches the change.
    private mutating func keep(_ change: Tree.Change) -> Bool {
        var isWatched = false
        ranges.forEachWatch(of: change.key) { number in
            guard watches[number] != nil else { return }
            isWatched = true
            fallBehind(number, at: change.position)
        }
        guard isWatched else {
            ranges.noteUnwatchedChange()
            return false
        }
        buffer.append(change)
        bufferBytes += change.byteCount
        return true
    }

    private mutating func trimBuffer() {
        while bufferBytes > bufferLimit, let oldest = buffer.popFirst() {
            bufferBytes -= oldest.byteCount
            bufferStart = oldest.position.next
        }
    }

    private mutating func fallBehind(_ number: Int, at first: Tree.Position) {
        guard !behind.contains(number), let cursor = watches[number]?.cursor else { return }
        behind.insert(number)
        watches[number]?.cursor = max(cursor, first)
    }

    private mutating func dropBuffer() { (buffer, bufferBytes, bufferStart) = ([], 0, position) }
}
