import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// The read operations of a tree. With `at:`, a call reads an earlier revision, and throws `compacted` if that revision
/// is no longer in the history.
extension ClusterClient where Machine == Tree {
    /// Returns the tree's current revision.
    public func revision(timeout: Duration? = nil) async throws -> Int64 {
        try await read(.revision, as: "revision", .consistent, timeout).revision
    }

    /// Returns the item at a path, or `nil` if the path has no value.
    ///
    /// Pass `at:` to read an earlier revision. The call throws `compacted` if that revision is no longer in the
    /// history.
    public func get(
        _ path: TreePath, at revision: Int64? = nil, consistency: QueryConsistency = .consistent,
        timeout: Duration? = nil
    ) async throws -> Tree.Item? {
        let query = Tree.Query.page(Tree.Read(Tree.KeyRange(try path.checkedKey()), at: try Self.checked(revision)))
        return try await read(query, as: "get", consistency, timeout).outcome.asPage().items.first
    }

    /// Whether a path has a value or a child.
    public func exists(_ path: TreePath, timeout: Duration? = nil) async throws -> Bool {
        let ranges = [Tree.KeyRange(try path.checkedKey()), path.descendants]
        let counts = Tree.Transaction(then: ranges.map { .read(Tree.Read($0, .count)) })
        return try await read(.perform(.transaction(counts)), as: "exists", .consistent, timeout).outcome.keyCount > 0
    }

    /// Lists the items that match a pattern, at a single revision and in byte order.
    ///
    /// The timeout applies to each page.
    public func list(_ pattern: TreePattern, at revision: Int64? = nil, timeout: Duration? = nil) -> TreeListing {
        TreeListing(timeout: timeout) {
            TreePages(of: self, try TreeSelection(pattern), at: try Self.checked(revision))
        }
    }

    /// Lists the items whose keys are at least `start` and less than `end`, at a single revision.
    ///
    /// The keys do not have to be paths. If `end` is `nil`, the range has no upper bound.
    public func list(
        from start: some ByteConvertible, to end: (any ByteConvertible)?, at revision: Int64? = nil,
        timeout: Duration? = nil
    ) -> TreeListing {
        TreeListing(timeout: timeout) {
            TreePages(of: self, try TreeSelection(from: start, to: end), at: try Self.checked(revision))
        }
    }

    /// Counts the paths that match a pattern and have a value.
    ///
    /// If the only wildcard is a final `**`, no keys are transferred.
    public func count(_ pattern: TreePattern, at revision: Int64? = nil, timeout: Duration? = nil) async throws -> Int {
        let (selection, deadline) = (try TreeSelection(pattern), deadline(after: timeout))
        var pages = TreePages(
            of: self, selection, selection.filter == nil ? .count : .keys, at: try Self.checked(revision))
        var count = 0
        while let page = try await pages.next(deadline.timeLeft) { count += page.count }
        return count
    }

    /// Returns the direct children of a path that have a value or a child, in ascending order.
    public func children(of path: TreePath, timeout: Duration? = nil) async throws -> [TreePath] {
        let (offset, deadline) = (try path.checkedKey().bytes.count + 1, deadline(after: timeout))
        var pages = TreePages(of: self, TreeSelection([path.descendants]), .keys)
        pages.branchOffset = offset
        var children: Set<TreePath> = []
        while let page = try await pages.next(deadline.timeLeft) {
            for bytes in page.items.map(\.key.bytes) {
                let end = bytes.dropFirst(offset).firstIndex(of: UInt8(ascii: "/")) ?? bytes.count
                children.insert(TreePath(key: Tree.Key(Array(bytes[..<end]))))
            }
        }
        return children.sorted()
    }

    /// Validates a revision, and converts `nil` to 0, which `Tree.Read` interprets as the current revision.
    private static func checked(_ revision: Int64?) throws(FlotillaError) -> Int64 {
        if let revision, revision < 1 { throw FlotillaError(.invalidArgument, "revisions begin at 1, not \(revision)") }
        return revision ?? 0
    }
}
