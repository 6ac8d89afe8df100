import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Synchronization

/// An automatically updated, in-memory cache of the decoded values that match a pattern.
///
/// Create a projection with `withProjection`. A projection always shows one complete revision, which may be stale.
public final class TreeProjection<Value: Sendable>: Sendable {
    /// A list of paths with their new decoded values. The value is `nil` for a deleted path.
    private typealias Updates = [(path: TreePath, value: Result<Value, any Error>?)]

    private struct State {
        var values: [TreePath: Value] = [:]
        var unreadable: [TreePath: any Error] = [:]
        var revision: Int64 = 0
        var waiters: [Int: Signal] = [:] { didSet { cursor?.setHurries(!waiters.isEmpty) } }
        weak var cursor: WatchCursor? { didSet { cursor?.setHurries(!waiters.isEmpty) } }
        var lastWaiter = 0
        var readers: [Reader] = []
        var isOver = false
        /// The time up to which the projection is known to be current: `values` includes all changes made before this
        /// time.
        var currentAt = ContinuousClock.now

        mutating func updateAge() { currentAt = max(currentAt, cursor?.feed.lastTime(at: revision) ?? currentAt) }
    }

    private struct Reader { weak var inbox: Inbox? }

    private let tree: ClusterClient<Tree>
    private let selection: TreeSelection
    private let transform: @Sendable (Tree.Item) throws -> Value
    private let state = Mutex(State())

    fileprivate init(
        of tree: ClusterClient<Tree>, _ selection: TreeSelection,
        _ transform: @escaping @Sendable (Tree.Item) throws -> Value
    ) {
        self.tree = tree
        self.selection = selection
        self.transform = transform
    }

    /// The value at a path, or `nil` if the value is absent or cannot be decoded.
    public subscript(path: TreePath) -> Value? { state.withLock { $0.values[path] } }

    /// All decoded values, at a single revision.
    public var values: [TreePath: Value] { state.withLock { $0.values } }

    /// The paths that are missing from `values` because they can't be decoded, each with its error.
    public var unreadable: [TreePath: any Error] { state.withLock { $0.unreadable } }

    /// The revision that the projection shows. If only other paths change, the revision advances about once a second.
    public var revision: Int64 { state.withLock { $0.revision } }

    /// An upper bound on how stale the projection is.
    ///
    /// The leader confirms the projection every 5 to 10 seconds. An age above 15 seconds means that the projection is
    /// disconnected or lagging.
    public var age: Duration {
        state.withLock { state in
            state.updateAge()
            return .now - state.currentAt
        }
    }

    /// A sequence of the current values, followed by batches of changes.
    ///
    /// If the reader is slow, changes to the same path are merged. After a reload caused by compaction, all paths are
    /// reported as changed. The sequence finishes when `withProjection` exits, when its task is cancelled, and at a
    /// graceful shutdown.
    public var changes: Changes { Changes(projection: self) }

    func makeInbox() -> Inbox {
        let inbox = Inbox()
        state.withLock { state in
            inbox.add(state.values.map { Change(path: $0.key, old: nil, new: $0.value) }, isLast: state.isOver)
            state.readers = state.readers.filter { $0.inbox != nil } + [Reader(inbox: inbox)]
        }
        return inbox
    }

    fileprivate func end() {
        state.withLock { state in
            state.isOver = true
            for reader in state.readers { reader.inbox?.add([], isLast: true) }
        }
    }

    /// Waits until the projection has reached a revision. To read your own write, pass the revision that `put`
    /// returned.
    ///
    /// - Throws: `FlotillaError` with `timeout`, or `CancellationError`.
    public func wait(forRevision wanted: Int64, timeout: Duration? = nil) async throws {
        guard revision < wanted else { return }
        let (signal, deadline) = (Signal(), tree.deadline(after: timeout))
        let number = state.withLock { state in
            state.lastWaiter += 1
            state.waiters[state.lastWaiter] = signal
            return state.lastWaiter
        }
        defer { state.withLock { $0.waiters[number] = nil } }
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { [self] in
                try await Task.sleep(until: deadline)
                throw FlotillaError(.timeout, "the projection is at revision \(revision), and not at \(wanted)")
            }
            group.addTask { [self] in
                while revision < wanted { guard await signal.wait() else { throw CancellationError() } }
            }
            try await group.next()
            group.cancelAll()
        }
    }

    /// Replaces the projection's values with a new listing of the tree, and returns a cursor for the subsequent
    /// changes.
    fileprivate func load(_ timeout: Duration?) async throws -> WatchCursor {
        let start = ContinuousClock.now
        let origin = try await WatchOrigin(of: tree, timeout)
        var pages = TreePages(of: tree, selection)
        var updates: Updates = []
        while let page = try await pages.next(timeout) { updates += page.items.map { ($0.path, decode($0)) } }
        show(updates, at: pages.revision, replacingAll: true)
        state.withLock { $0.currentAt = start }
        return WatchCursor(origin, selection, from: Tree.Position(revision: pages.revision + 1), wantsProgress: true)
    }

    fileprivate func follow(_ first: WatchCursor) async throws -> Never {
        var cursor: WatchCursor? = first
        while true {
            do {
                if let cursor { try await applyChanges(of: cursor) }
                cursor = try await persistently { try await load(nil) }
            } catch let error as FlotillaError where error.code == .compacted {
                cursor?.leave()
                cursor = nil
            }
        }
    }

    private func applyChanges(of cursor: WatchCursor) async throws -> Never {
        state.withLock { $0.cursor = cursor }
        var waiting: [Tree.Change] = []
        while true {
            let page = try await cursor.next()
            waiting += page.changes
            let updates: Updates = waiting.prefix { $0.revision <= page.wholeRevision }.map {
                ($0.path, $0.new.map(decode))
            }
            waiting.removeFirst(updates.count)
            show(updates, at: page.wholeRevision)
        }
    }

    private func decode(_ item: Tree.Item) -> Result<Value, any Error> { Result { try transform(item) } }

    private func show(_ updates: Updates, at revision: Int64, replacingAll: Bool = false) {
        let waiters = state.withLock { state in
            if replacingAll { state.unreadable = [:] }
            let removals: Updates = replacingAll ? state.values.keys.map { ($0, nil) } : []
            var changes: [Change] = []
            for (path, value) in removals + updates {
                if !state.readers.isEmpty {
                    // Report a value that cannot be decoded as absent. The code below stores the error in `unreadable`.
                    changes.append(Change(path: path, old: state.values[path], new: try? value?.get()))
                }
                switch value {
                case .success(let value)?: (state.values[path], state.unreadable[path]) = (value, nil)
                case .failure(let error)?: (state.values[path], state.unreadable[path]) = (nil, error)
                case nil: (state.values[path], state.unreadable[path]) = (nil, nil)
                }
            }
            state.revision = revision
            state.updateAge()
            for reader in state.readers where !changes.isEmpty { reader.inbox?.add(changes) }
            return Array(state.waiters.values)
        }
        for waiter in waiters { waiter.raise() }
    }
}

extension ClusterClient where Machine == Tree {
    /// Runs a closure on the caller's actor with a ``TreeProjection`` of the JSON values that match a pattern.
    ///
    /// The projection is loaded before the closure starts. The timeout applies to each page of that initial load.
    ///
    /// - Throws: The closure's error, or `FlotillaError` if the projection cannot be loaded or updated. A failed update
    ///   cancels the closure, but does not undo the closure's commands.
    @discardableResult
    nonisolated(nonsending) public func withProjection<Value: Decodable & Sendable, Output: Sendable>(
        of pattern: TreePattern, as type: Value.Type, timeout: Duration? = nil,
        @_inheritActorContext(always) _ work: nonisolated(nonsending) (TreeProjection<Value>) async throws -> Output
    ) async throws -> Output {
        try await withProjection(of: pattern, decoding: { try $0.json(Value.self) }, timeout: timeout, work)
    }

    /// Runs a closure with a ``TreeProjection`` whose values are decoded by your own function.
    ///
    /// - Parameters:
    ///   - pattern: The paths to cache.
    ///   - transform: Decodes an item. If this function throws, the path is listed in `unreadable`.
    ///   - timeout: The time limit for each page of the initial load.
    ///   - work: The closure, which runs on the caller's actor after the initial load.
    /// - Throws: The closure's error, or `FlotillaError` if the projection cannot be loaded or updated. A failed update
    ///   cancels the closure, but does not undo the closure's commands.
    @discardableResult
    nonisolated(nonsending) public func withProjection<Value: Sendable, Output: Sendable>(
        of pattern: TreePattern, decoding transform: @escaping @Sendable (Tree.Item) throws -> Value,
        timeout: Duration? = nil,
        @_inheritActorContext(always) _ work: nonisolated(nonsending) (TreeProjection<Value>) async throws -> Output
    ) async throws -> Output {
        try await lending(work, on: #isolation) { try await project(pattern, transform, timeout, $0) }
    }

    private func project<Value: Sendable, Output: Sendable>(
        _ pattern: TreePattern, _ transform: @escaping @Sendable (Tree.Item) throws -> Value, _ timeout: Duration?,
        _ work: @escaping @Sendable (TreeProjection<Value>) async throws -> Output
    ) async throws -> Output {
        let projection = TreeProjection(
            of: try await WatchOrigin(of: self, timeout).tree, try TreeSelection(pattern), transform)
        let cursor = try await projection.load(timeout)
        defer { projection.end() }
        return try await withThrowingTaskGroup(of: Output?.self) { group in
            group.addTask {
                do { try await projection.follow(cursor) } catch  where Task.isCancelled { return nil }
            }
            group.addTask { .some(try await work(projection)) }
            defer { group.cancelAll() }
            for try await case let output? in group { return output }
            throw CancellationError()
        }
    }
}
