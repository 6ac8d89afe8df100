import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore

/// One attempt of a transaction, which reads a single revision and sees its own writes.
///
/// An uncommitted item has 0 as its version and revisions. Keys that depend on a deleted owner remain visible until the
/// commit.
public final class TreeTransaction {
    private var tree: ClusterClient<Tree>
    private let deadline: ContinuousClock.Instant
    /// The revision that the transaction reads, or 0 before the first read.
    private var revision: Int64 = 0
    private var conditions: [Tree.KeyRange: Tree.Condition] = [:]
    /// The latest pending write of each key, in the order in which the keys were first written.
    private var writes: [Tree.Operation] = []
    private var places: [Tree.Key: Int] = [:]
    /// Whether a read failed because the transaction's revision was compacted. The transaction must then be retried.
    fileprivate var isOutdated = false
    fileprivate var isOver = false

    fileprivate init(of tree: ClusterClient<Tree>, deadline: ContinuousClock.Instant) {
        self.tree = tree
        self.deadline = deadline
    }

    /// Returns the item at a path, or `nil` if the path has no value.
    nonisolated(nonsending) public func get(_ path: TreePath) async throws -> Tree.Item? {
        let range = Tree.KeyRange(try path.checkedKey())
        if let place = places[path.key] { return Tree.Item(uncommitted: writes[place]) }
        let item = try await read(TreeSelection([range])).first
        conditions[range] = .number(range, .revision, .equal, item?.revision ?? 0)
        return item
    }

    /// Returns the items that match a pattern, in key order.
    ///
    /// The transaction then conflicts with a change to any key that starts with the text before the pattern's first
    /// wildcard.
    nonisolated(nonsending) public func list(_ pattern: TreePattern) async throws -> [Tree.Item] {
        let selection = try TreeSelection(pattern)
        let stored = try await read(selection).filter { places[$0.key] == nil }
        for range in selection.ranges { conditions[range] = .unchanged(range, since: revision) }
        let own = writes.compactMap(Tree.Item.init(uncommitted:)).filter { selection.contains($0.key) }
        return (stored + own).sorted { $0.key < $1.key }
    }

    nonisolated(nonsending) private func read(_ selection: TreeSelection) async throws -> [Tree.Item] {
        var pages = TreePages(of: tree, selection, at: revision)
        var items: [Tree.Item] = []
        do {
            while let page = try await pages.next(deadline.timeLeft) { items += page.items }
        } catch let error as FlotillaError where error.code == .compacted {
            isOutdated = true
            throw error
        }
        // Concurrent tasks on one actor may each have made a first read. Repeat this read if another task has already
        // chosen a different revision.
        if revision != 0, revision != pages.revision { return try await read(selection) }
        (tree, revision) = (pages.tree, pages.revision)
        return items
    }

    /// Stores a value at the commit.
    public func put(_ path: TreePath, _ value: some ByteConvertible, lifetime: Tree.Lifetime = .forever) throws {
        try write(Tree.Put(try path.checkedKey(), value.byteBuffer, lifetime: lifetime))
    }

    /// Stores a value as JSON at the commit.
    public func put(_ path: TreePath, json value: some Encodable, lifetime: Tree.Lifetime = .forever) throws {
        try put(path, ByteBuffer(json: value), lifetime: lifetime)
    }

    /// Deletes the value of a path at the commit.
    public func delete(_ path: TreePath) throws {
        try write(.delete(Tree.Delete(Tree.KeyRange(try path.checkedKey()))), of: path.key)
    }

    func write(_ put: Tree.Put) throws { try write(.put(put), of: put.key) }

    private func write(_ operation: Tree.Operation, of key: Tree.Key) throws(FlotillaError) {
        guard !isOver else { throw FlotillaError(.invalidArgument, "the transaction has ended") }
        do { try operation.check() } catch { throw FlotillaError(error) }
        if let place = places[key] { return writes[place] = operation }
        places[key] = writes.count
        writes.append(operation)
    }

    /// Sends the pending writes to the tree, on condition that nothing that the transaction read has changed.
    ///
    /// - Returns: `false` after a conflict.
    nonisolated(nonsending) fileprivate func commit() async throws -> Bool {
        isOver = true
        guard !isOutdated, !writes.isEmpty else { return !isOutdated }
        // Do not send the commit after the deadline, because it would time out immediately with an unknown outcome.
        guard deadline > .now else { throw FlotillaError(.timeout, "the deadline has passed before the commit") }
        let commit = Tree.Transaction(if: Array(conditions.values), then: writes)
        return try await tree.send(.perform(.transaction(commit)), as: "commit", deadline.timeLeft).outcome.hasSucceeded
    }
}

extension ClusterClient where Machine == Tree {
    /// Runs a serializable transaction, and commits all its writes in one revision.
    ///
    /// The closure runs again if data that it read has changed, so the closure must not have side effects. If the
    /// closure throws, nothing is written. The timeout covers all attempts.
    ///
    /// - Throws: The closure's error, or `FlotillaError`. The code is `timeout` if every attempt conflicted. If the
    ///   error's `fate` is `unknown`, the last attempt may have been committed.
    @discardableResult
    nonisolated(nonsending) public func transaction<Value>(
        timeout: Duration? = nil,
        @_inheritActorContext(always) _ body: nonisolated(nonsending) (TreeTransaction) async throws -> Value
    ) async throws -> Value {
        let deadline = deadline(after: timeout)
        return try await retryingConflicts(until: deadline) { () -> Value? in
            let attempt = TreeTransaction(of: self, deadline: deadline)
            defer { attempt.isOver = true }
            do {
                let value = try await body(attempt)
                return try await attempt.commit() ? .some(value) : .none
            } catch  where attempt.isOutdated { return .none }
        }
    }
}
