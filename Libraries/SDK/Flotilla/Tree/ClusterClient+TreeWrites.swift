import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore

/// The condition of a conditional write.
public enum TreeCondition: Sendable {
    /// The path has no value.
    case absent
    /// The path has a value.
    case present
    /// The path's item has this version.
    case version(Int64)
    /// The path has not changed since `get` returned this item. With `nil`, the path has no value.
    case unchanged(Tree.Item?)
    /// The path has exactly this value.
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

/// The result of deleting several keys.
public struct TreeDeletion: Equatable, Sendable {
    /// The number of deleted keys. Keys that were deleted only because they were owned by a deleted key are not
    /// counted.
    public var count = 0
    /// The number of revisions that the deletion created. With more than one revision, the deletion was not atomic.
    public var steps = 0
}

/// Writes to a tree. A `timeout` of `nil` means the client's timeout.
extension ClusterClient where Machine == Tree {
    /// Stores a value at a path, and replaces the path's lifetime.
    ///
    /// - Returns: The revision of the write.
    /// - Throws: `FlotillaError`, whose `fate` says whether the command was applied. The code is `refused` if the tree
    ///   is full or the lease or owner does not exist, and `tooLarge` if the write exceeds `Tree.Limits`.
    @discardableResult
    public func put(
        _ path: TreePath, _ value: some ByteConvertible, lifetime: Tree.Lifetime = .forever, timeout: Duration? = nil
    ) async throws -> Int64 {
        let put = Tree.Put(try path.checkedKey(), value.byteBuffer, lifetime: lifetime)
        return try await send(.perform(.put(put)), as: "put", timeout).revision
    }

    /// Stores a value as JSON at a path, and returns the revision of the write.
    @discardableResult
    public func put(
        _ path: TreePath, json value: some Encodable, lifetime: Tree.Lifetime = .forever, timeout: Duration? = nil
    ) async throws -> Int64 {
        try await put(path, ByteBuffer(json: value), lifetime: lifetime, timeout: timeout)
    }

    /// Stores a value if a condition holds, and returns whether the value was stored.
    public func put(
        _ path: TreePath, _ value: some ByteConvertible, if condition: TreeCondition,
        lifetime: Tree.Lifetime = .forever, timeout: Duration? = nil
    ) async throws -> Bool {
        let put = Tree.Put(try path.checkedKey(), value.byteBuffer, lifetime: lifetime)
        let transaction = Tree.Transaction(if: [try condition.on(put.key)], then: [.put(put)])
        return try await send(.perform(.transaction(transaction)), as: "put", timeout).outcome.hasSucceeded
    }

    /// Stores a value as JSON if a condition holds, and returns whether the value was stored.
    public func put(
        _ path: TreePath, json value: some Encodable, if condition: TreeCondition, lifetime: Tree.Lifetime = .forever,
        timeout: Duration? = nil
    ) async throws -> Bool {
        try await put(path, ByteBuffer(json: value), if: condition, lifetime: lifetime, timeout: timeout)
    }

    /// Atomically replaces a value with the result of a closure, and returns the new value.
    ///
    /// The closure runs again if the path changes between the read and the write. The path keeps its lifetime.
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

    /// Deletes the value at a path, and returns whether the value existed. The path's children are kept.
    @discardableResult
    public func delete(_ path: TreePath, timeout: Duration? = nil) async throws -> Bool {
        try await delete(path, withChildren: false, timeout: timeout).count > 0
    }

    /// Deletes a path and, optionally, all paths below it. A large deletion runs in batches, as `deleteAll` does.
    @discardableResult
    public func delete(_ path: TreePath, withChildren: Bool, timeout: Duration? = nil) async throws -> TreeDeletion {
        let ranges = [Tree.KeyRange(try path.checkedKey())] + (withChildren ? [path.descendants] : [])
        return try await deleteAll(in: TreeSelection(ranges), timeout)
    }

    /// Deletes all paths that match a pattern, in batches of up to `Tree.Limits.operations` keys.
    ///
    /// A path that is written during the call may remain. The timeout applies to each batch.
    ///
    /// - Throws: `FlotillaError`. If some keys were already deleted, the code is `outcomeUnknown` and the message gives
    ///   their number.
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

    /// Discards the history before a revision. The tree also compacts its history automatically.
    public func compact(to revision: Int64, timeout: Duration? = nil) async throws {
        try await send(.compact(revision), as: "compact", timeout)
    }

    /// Advances the tree to a higher revision, and discards the history.
    ///
    /// Call this method after a restore, so that the tree does not reuse revisions that clients have seen.
    public func raiseRevision(to revision: Int64, timeout: Duration? = nil) async throws {
        try await send(.raiseRevision(revision), as: "raiseRevision", timeout)
    }
}
