import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// A tree as it was when a watch began.
package struct WatchOrigin: Sendable {
    let tree: ClusterClient<Tree>
    package let revision: Int64
    package let compactedRevision: Int64

    /// - Parameter tree: it must be pinned.
    package init(of tree: ClusterClient<Tree>, at reply: Tree.Reply) {
        (self.tree, revision, compactedRevision) = (tree, reply.revision, reply.compactedRevision)
    }

    init(of tree: ClusterClient<Tree>, _ timeout: Duration?) async throws {
        let reply = try await tree.read(.revision, as: "watch", .consistent, timeout)
        self.init(of: try await tree.pinned(), at: reply)
    }
}

/// One watch in the feed of a client. It never waits for changes, so one task can serve many. It leaves the feed when it is
/// released.
package final class FeedSubscription: Sendable {
    let feed: ChangeFeed
    private let number: Int

    /// - Parameters:
    ///   - wantsProgress: whether it also gets empty pages, when only other keys have changed.
    ///   - wake: called on any thread when `next` may have something new.
    package init(
        _ origin: WatchOrigin, _ ranges: [Tree.KeyRange], from start: Tree.Position, wantsProgress: Bool = false,
        wake: @escaping @Sendable () -> Void
    ) {
        let current = origin.tree.client.companion("watches of \(origin.tree.name)") { CurrentFeed() }
        (feed, number) = current.join(origin, wake) { $0.add(ranges, from: start, wantsProgress: wantsProgress) }
    }

    deinit { leave() }

    func leave() { feed.remove(number) }

    package func next() throws -> ChangeDispatcher.Next { try feed.withDispatcher { $0.next(for: number) } }

    /// Moves past the changes that its owner has fetched, and returns them.
    package func move(past reply: Tree.Reply) throws -> Tree.ChangePage {
        guard case .changes(let page) = reply.outcome else { throw Tree.Outcome.unexpected }
        try feed.withDispatcher { $0.move(number, to: page.next) }
        return page
    }

    /// See `ChangeDispatcher.progress(of:)`.
    package func progress() throws -> Int64? { try feed.withDispatcher { $0.progress(of: number) } }

    /// See `ChangeDispatcher.setHurries(_:for:)`.
    package func setHurries(_ hurries: Bool) { feed.setHurries(hurries, for: number) }
}
