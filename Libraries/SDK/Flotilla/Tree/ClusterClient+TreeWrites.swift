import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore

/// When a put takes effect.
public enum TreeCondition: Sendable {
    /// The path has no value.
    case absent
    case present
    case version(Int64)
    /// Nobody has put or deleted the path since `get` returned this. With `nil`, it has no value.
    case unchanged(Tree.Item?)
    case value(any ByteConvertible)

    fileprivate func on(_ key: Tree.Key) throws(FlotillaError) -> Tree.Condition {
        let range = Tree.KeyRange(key)
        switch self {
        case .absent, .unchanged(nil): return .number(range, .version, .equal, 0)
        case .present: return .number(range, .version, .greater, 0)
        case .version(let version): return .number(range, .version, .equal, version)
        case .value(let value): return .value(range, .equal, value.byteBuffer)
        case .unchanged(let item?):
            guard item.key == key else { throw FlotillaError(.invalidArgument, "the item belongs to another path") }
            return .number(range, .revision, .equal, item.revision)
        }
    }
}

/// What a delete of many keys has done.
public struct TreeDeletion: Equatable, Sendable {
    /// The deleted keys, without those that went with their owner.
    public var count = 0
    /// How many revisions it took. With more than one, others may have seen a part of the keys gone.
    public var steps = 0
}

/// Changes of a tree. They throw `FlotillaError`, whose `fate` says what became of the change. A `timeout` bounds the whole
/// call; `nil` stands for the client's own.
extension ClusterClient where Machine == Tree {
    /// Stores a value. Its lifetime replaces the one that the path had.
    ///
    /// - Returns: the revision that it has made.
    /// - Throws: `refused` if the tree is full, or the lease or the owner is gone; `tooLarge` beyond `Tree.Limits`.
    @discardableResult
    public func put(
        _ path: TreePath, _ value: some ByteConvertible, lifetime: Tree.Lifetime = .forever, timeout: Duration? = nil
    ) async throws -> Int64 {
        let put = Tree.Put(try path.checkedKey(), value.byteBuffer, lifetime: lifetime)
        return try await send(.perform(.put(put)), as: "put", timeout).revision
    }

    /// Stores a value as JSON.
    @discardableResult
    public func put(
        _ path: TreePath, json value: some Encodable, lifetime: Tree.Lifetime = .forever, timeout: Duration? = nil
    ) async throws -> Int64 {
        try await put(path, ByteBuffer(json: value), lifetime: lifetime, timeout: timeout)
    }

    /// Stores a value if a condition holds, and returns whether it did.
    public func put(
        _ path: TreePath, _ value: some ByteConvertible, if condition: TreeCondition,
        lifetime: Tree.Lifetime = .forever, timeout: Duration? = nil
    ) async throws -> Bool {
        let put = Tree.Put(try path.checkedKey(), value.byteBuffer, lifetime: lifetime)
        let transaction = Tree.Transaction(if: [try condition.on(put.key)], then: [.put(put)])
        return try await send(.perform(.transaction(transaction)), as: "put", timeout).outcome.hasSucceeded
    }

    /// Stores a value as JSON if a condition holds, and returns whether it did.
    public func put(
        _ path: TreePath, json value: some Encodable, if condition: TreeCondition, lifetime: Tree.Lifetime = .forever,
        timeout: Duration? = nil
    ) async throws -> Bool {
        try await put(path, ByteBuffer(json: value), if: condition, lifetime: lifetime, timeout: timeout)
    }

    /// Stores what a closure makes of the present item, and returns that. The path keeps its lifetime.
    ///
    /// It is a transaction, so the closure may run several times.
    @discardableResult
    nonisolated(nonsending) public func update<Value: ByteConvertible>(
        _ path: TreePath, timeout: Duration? = nil, _ change: (Tree.Item?) throws -> Value
    ) async throws -> Value {
        let deadline = deadline(after: timeout)
        return try await inTurn(at: path, until: deadline) {
            try await transaction(timeout: deadline.timeLeft) { transaction in
                let seen = try await transaction.get(path)
                let value = try change(seen)
                try transaction.write(Tree.Put(path.key, value.byteBuffer, lifetime: seen == nil ? .forever : nil))
                return value
            }
        }
    }

    /// Deletes the value of a path, and returns whether it had one. Its children stay.
    @discardableResult
    public func delete(_ path: TreePath, timeout: Duration? = nil) async throws -> Bool {
        try await delete(path, withChildren: false, timeout: timeout).count > 0
    }

    /// Deletes a path and, if asked, everything below it. That works like `deleteAll`.
    @discardableResult
    public func delete(_ path: TreePath, withChildren: Bool, timeout: Duration? = nil) async throws -> TreeDeletion {
        let ranges = [Tree.KeyRange(try path.checkedKey())] + (withChildren ? [path.descendants] : [])
        return try await deleteAll(in: TreeSelection(ranges), timeout)
    }

    /// Deletes all paths that match, in steps of up to `Tree.Limits.operations` keys. A path that is put meanwhile may stay.
    ///
    /// - Parameter timeout: bounds each step.
    /// - Throws: `outcomeUnknown` with the number of deleted keys, if a later step fails.
    @discardableResult
    public func deleteAll(_ pattern: TreePattern, timeout: Duration? = nil) async throws -> TreeDeletion {
        try await deleteAll(in: TreeSelection(pattern), timeout)
    }

    private func deleteAll(in selection: TreeSelection, _ timeout: Duration?) async throws -> TreeDeletion {
        let limit = Tree.Limits.operations
        var deletion = TreeDeletion()
        func step(_ ranges: [Tree.KeyRange], in tree: Self) async throws -> Int {
            let deletes = Tree.Transaction(then: ranges.map { .delete(Tree.Delete($0, limit: limit)) })
            let count = try await tree.send(.perform(.transaction(deletes)), as: "delete", timeout).outcome.keyCount
            deletion = TreeDeletion(count: deletion.count + count, steps: deletion.steps + min(count, 1))
            return count
        }
        do {
            if selection.filter == nil {
                var tree = self
                while try await step(selection.ranges, in: tree) >= limit { tree = try await tree.pinned() }
            } else {
                var pages = TreePages(of: self, selection, .keys, pageLimit: limit)
                while let page = try await pages.next(timeout) {
                    if !page.items.isEmpty {
                        _ = try await step(page.items.map { Tree.KeyRange($0.key) }, in: pages.tree)
                    }
                }
            }
        } catch  where deletion.count > 0 {
            throw FlotillaError(.outcomeUnknown, "\(deletion.count) keys were deleted before a step failed: \(error)")
        }
        return deletion
    }

    /// Drops the history before a revision. A tree also does so by itself.
    public func compact(to revision: Int64, timeout: Duration? = nil) async throws {
        try await send(.compact(revision), as: "compact", timeout)
    }

    /// Jumps to a higher revision, and drops the history. After a restore, this keeps revisions from being used twice.
    public func raiseRevision(to revision: Int64, timeout: Duration? = nil) async throws {
        try await send(.raiseRevision(revision), as: "raiseRevision", timeout)
    }
}
