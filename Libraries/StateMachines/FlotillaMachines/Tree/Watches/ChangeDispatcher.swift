import DequeModule

/// Serves all of a client's watches on one tree from a single shared query.
///
/// The dispatcher performs no I/O. Its owner sends one `request()` at a time, as scheduled by a `WatchPace`, and passes
/// each response to `receive`.
///
/// Each watch is a cursor into a shared buffer of changes. A watch queries the tree separately if the buffer does not
/// contain the changes that the watch needs.
package struct ChangeDispatcher: Sendable {
    /// The next action of a watch.
    package enum Next: Equatable {
        /// Deliver these changes. The watch's cursor has already advanced past them.
        case page(Tree.ChangePage)
        /// The watch must send this request as its own consistent query, and then pass the `next` position of the
        /// resulting page to `move(_:to:)`.
        case fetch(Tree.ChangeRequest)
        /// The watch has no changes to deliver, and must wait until `receive(_:)` lists the watch in its `woken`
        /// result.
        case wait
    }

    private struct Watch {
        let ranges: [Tree.KeyRange]
        /// The position up to which changes have been delivered to the watch.
        var given: Tree.Position
        /// The position from which to look for changes. No matching change exists between `given` and this position.
        var cursor: Tree.Position
        /// The history position from which the dispatcher's query for all watches has included this watch's key ranges,
        /// or `nil` if no such query has included them yet.
        var coveredFrom: Tree.Position?
    }

    /// The maximum size of the shared buffer in bytes. Lowering the limit takes effect with the next response.
    package var bufferLimit: Int
    private let pageLimit: Int
    private var watches: [Int: Watch] = [:]
    private var lastNumber = 0
    /// The watches that may have undelivered changes before `position`. Other watches require no work until a change
    /// matches their ranges.
    private var behind: Set<Int> = []
    /// The watches that also receive empty pages as progress notifications.
    private var wantingProgress: Set<Int> = []
    /// The watches that need a progress notification immediately after each new revision. In contrast, the watches in
    /// `wantingProgress` may wait up to a second.
    private var hurrying: Set<Int> = []
    /// The new watches whose key ranges have not been included in a shared query yet.
    private var uncovered: Set<Int> = []
    private var ranges = WatchedRanges()
    /// Whether the last response reached the tree's current revision and contained no watched change.
    private var isQuiet = false
    /// Whether the node may delay the outstanding request until a key in the requested ranges changes.
    private var isWaitingForNews = false
    private var hasDroppedAnswer = false
    /// The history position at which the next shared query starts.
    private var position: Tree.Position
    /// The watched changes from `bufferStart` up to `position`.
    private var buffer: Deque<Tree.Change> = []
    private var bufferStart: Tree.Position
    package private(set) var bufferBytes = 0

    /// Creates a dispatcher whose shared query starts after `revision`.
    ///
    /// - Parameters:
    ///   - revision: A revision that the tree has already reached.
    ///   - bufferLimit: The maximum size of the shared buffer in bytes.
    ///   - pageLimit: The maximum number of changes in a response, or 0 for full pages.
    package init(after revision: Int64, bufferLimit: Int = 64 << 20, pageLimit: Int = 0) {
        position = Tree.Position(revision: revision + 1)
        bufferStart = position
        self.bufferLimit = bufferLimit
        self.pageLimit = pageLimit
    }

    // MARK: Watches

    /// Adds a watch. The outstanding request may not cover the new ranges, so the watch fetches the missing changes
    /// separately. See also `needsNewRequest`.
    ///
    /// - Returns: The number that identifies the watch.
    package mutating func add(_ ranges: [Tree.KeyRange], from start: Tree.Position, wantsProgress: Bool) -> Int {
        lastNumber += 1
        watches[lastNumber] = Watch(ranges: ranges, given: start, cursor: start)
        behind.insert(lastNumber)
        uncovered.insert(lastNumber)
        if wantsProgress { wantingProgress.insert(lastNumber) }
        return lastNumber
    }

    /// Sets whether a watch receives a page immediately after each new revision, even if none of its keys changed.
    package mutating func setHurries(_ hurries: Bool, for number: Int) {
        if hurries, watches[number] != nil { hurrying.insert(number) } else { hurrying.remove(number) }
    }

    /// Returns the newest revision that the dispatcher has received completely, if the watch has received all its
    /// changes through that revision. Returns `nil` if the watch is lagging or is ahead of the dispatcher.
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

    /// Returns the watch's next page from the buffer. The page is small because a stalled reader keeps its page in
    /// memory.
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

    /// Records that a watch has received all its changes before `next`.
    package mutating func move(_ number: Int, to next: Tree.Position) {
        watches[number]?.given = next
        watches[number]?.cursor = next
        if next >= position, !uncovered.contains(number) { behind.remove(number) }
    }

    // MARK: The shared query

    /// Returns the next shared query, or `nil` if there are no watches.
    ///
    /// - Parameter mayWait: Whether the node may delay its response until there are matching changes.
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

    /// Whether the caller should cancel the outstanding long-polling request and send a new request. Otherwise, a new
    /// watch, or a watch that needs immediate progress notifications, would wait for up to a second.
    package var needsNewRequest: Bool { isWaitingForNews && !(uncovered.isEmpty && hurrying.isEmpty) }

    /// Processes the response to the most recent request.
    ///
    /// - Returns: The watches for which to call `next(for:)`, and the two flags to pass to `WatchPace.answered`.
    package mutating func receive(_ reply: Tree.Reply) -> (woken: [Int], hasNews: Bool, hasMore: Bool) {
        // The response does not cover the watches that were added after the request was sent, so each of them would
        // need a separate query. With many such watches, it is cheaper to discard this response and repeat the query
        // for all watches. Never discard two responses in a row.
        hasDroppedAnswer = uncovered.count > 8 && !hasDroppedAnswer
        if hasDroppedAnswer { return ([], true, true) }
        if behind.isEmpty { dropBuffer() }
        // Rebuild a mostly empty set, because iterating over a set takes time proportional to its capacity, which
        // removals do not reduce.
        if behind.capacity > 8 * behind.count + 64 { behind = Set(Array(behind)) }
        var hasNews = false
        if case .changes(let page) = reply.outcome {
            for change in page.changes where keep(change) { hasNews = true }
            position = page.next
            trimBuffer()
        } else {
            // The tree has compacted the history at `position`. Each watch must send its own query to determine whether
            // it has missed changes.
            for number in Array(watches.keys) { fallBehind(number, at: position) }
            position = max(position, Tree.Position(revision: reply.revision + 1))
            dropBuffer()
        }
        isQuiet = !hasNews && position.revision > reply.revision
        return (behind.union(wantingProgress).union(hurrying).sorted(), hasNews, position.revision <= reply.revision)
    }

    /// Buffers `change` if any watch matches its key, and returns whether the change was buffered.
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
