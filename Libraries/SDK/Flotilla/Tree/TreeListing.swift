import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// The items of a tree at one revision, fetched one page at a time.
public struct TreeListing: AsyncSequence, Sendable {
    let timeout: Duration?
    let makePages: @Sendable () throws -> TreePages

    /// An iterator over the items of a listing.
    public struct Iterator: AsyncIteratorProtocol {
        fileprivate let listing: TreeListing
        fileprivate var pages: TreePages?
        fileprivate var items: ArraySlice<Tree.Item> = []

        /// Returns the next item, or `nil` after the last item.
        ///
        /// - Throws: `FlotillaError`, with `compacted` if the listing's revision is no longer in the history.
        public mutating func next() async throws -> Tree.Item? {
            if pages == nil { pages = try listing.makePages() }
            let timeout = listing.timeout
            while items.isEmpty, let page = try await pages?.next(timeout) { items = page.items[...] }
            return items.popFirst()
        }
    }

    /// Creates an iterator that starts a new listing.
    public func makeAsyncIterator() -> Iterator { Iterator(listing: self) }
}

/// Reads the selected keys of a tree one page at a time. All later pages come from the same cluster ID and revision as
/// the first page.
struct TreePages: Sendable {
    private(set) var tree: ClusterClient<Tree>
    private let filter: TreePattern?
    private let content: Tree.Read.Content
    private let pageLimit: Int
    private var unread: [Tree.KeyRange]
    /// The revision that is being read. If the caller specified no revision, the value is 0 until the first page
    /// arrives.
    private(set) var revision: Int64
    var branchOffset: Int?

    init(
        of tree: ClusterClient<Tree>, _ selection: TreeSelection, _ content: Tree.Read.Content = .values,
        at revision: Int64 = 0, pageLimit: Int = 0
    ) {
        (self.tree, self.content, self.revision, self.pageLimit) = (tree, content, revision, pageLimit)
        (filter, unread) = (selection.filter, selection.ranges)
    }

    /// Reads the next page, which may be empty. Returns `nil` after the last page.
    mutating func next(_ timeout: Duration?) async throws -> Tree.Page? {
        guard let range = unread.first else { return nil }
        var read = Tree.Read(range, content, at: revision, limit: pageLimit)
        read.pattern = filter
        read.branchOffset = branchOffset
        let reply = try await tree.read(.page(read), as: content == .count ? "count" : "list", .consistent, timeout)
        var page = try reply.outcome.asPage()
        tree = try await tree.pinned()
        if revision == 0 { revision = reply.revision }
        let next = page.isCut ? page.items.last.flatMap { Tree.KeyRange($0.key).end } : page.next
        if let next { unread[0].start = next } else { unread.removeFirst() }
        if let filter {
            page.items.removeAll { $0.key.bytes.count > Tree.Limits.pathBytes && !filter.matches($0.path) }
            page.count = page.items.count
        }
        return page
    }
}
