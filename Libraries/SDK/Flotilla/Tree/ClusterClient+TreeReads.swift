import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// Reads of a tree. With `at:` they read an earlier revision, and throw `compacted` if that is gone.
extension ClusterClient where Machine == Tree {
    /// The newest revision.
    public func revision(timeout: Duration? = nil) async throws -> Int64 {
        try await read(.revision, as: "revision", .consistent, timeout).revision
    }

    /// The item of a path; `nil` if it has no value.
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

    /// The items that match, all of one revision, in the order of their keys' bytes.
    ///
    /// - Parameter timeout: bounds the reading of each page.
    public func list(_ pattern: TreePattern, at revision: Int64? = nil, timeout: Duration? = nil) -> TreeListing {
        TreeListing(timeout: timeout) {
            TreePages(of: self, try TreeSelection(pattern), at: try Self.checked(revision))
        }
    }

    /// The same for the keys from `start` on that are below `end`. They need not be paths.
    public func list(
        from start: some ByteConvertible, to end: (any ByteConvertible)?, at revision: Int64? = nil,
        timeout: Duration? = nil
    ) -> TreeListing {
        TreeListing(timeout: timeout) {
            TreePages(of: self, try TreeSelection(from: start, to: end), at: try Self.checked(revision))
        }
    }

    /// How many paths with a value match. If the only wildcard is a final `**`, no key is read for that.
    public func count(_ pattern: TreePattern, at revision: Int64? = nil, timeout: Duration? = nil) async throws -> Int {
        let (selection, deadline) = (try TreeSelection(pattern), deadline(after: timeout))
        var pages = TreePages(
            of: self, selection, selection.filter == nil ? .count : .keys, at: try Self.checked(revision))
        var count = 0
        while let page = try await pages.next(deadline.timeLeft) { count += page.count }
        return count
    }

    /// The paths right below a path that have a value or a child, in ascending order.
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

    /// A revision as `Tree.Read` takes it.
    private static func checked(_ revision: Int64?) throws(FlotillaError) -> Int64 {
        if let revision, revision < 1 { throw FlotillaError(.invalidArgument, "revisions begin at 1, not \(revision)") }
        return revision ?? 0
    }
}
