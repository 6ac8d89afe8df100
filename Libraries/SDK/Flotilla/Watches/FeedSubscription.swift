import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// The starting point of a watch: the tree's handle, and its current and compacted revisions when the watch began.
package struct WatchOrigin: Sendable {
    let tree: ClusterClient<Tree>
    package let revision: Int64
    package let compactedRevision: Int64

    /// Creates an origin from the revisions in a tree's reply.
    ///
    /// - Parameter tree: A handle that `pinned()` has bound to the cluster's ID.
    package init(of tree: ClusterClient<Tree>, at reply: Tree.Reply) {
        (self.tree, revision, compactedRevision) = (tree, reply.revision, reply.compactedRevision)
    }

    init(of tree: ClusterClient<Tree>, _ timeout: Duration?) async throws {
        let reply = try await tree.read(.revision, as: "watch", .consistent, timeout)
        self.init(of: try await tree.pinned(), at: reply)
    }
}

/// The registration of one watch with the client's `ChangeFeed`. Its methods never wait for changes, so one task can
/// serve many subscriptions. Releasing the subscription removes it from the feed.
package final class FeedSubscription: Sendable {
    let feed: ChangeFeed
    private let number: Int

    /// Subscribes to the changes in `ranges`, beginning at `start`.
    ///
    /// - Parameters:
    ///   - wantsProgress: Whether the subscription also receives empty pages when only other keys have changed.
    ///   - wake: Called on any thread when `next` may have something new to return.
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

    /// Advances the subscription past the changes in `reply`, which the caller fetched itself, and returns those
    /// changes.
    package func move(past reply: Tree.Reply) throws -> Tree.ChangePage {
        guard case .changes(let page) = reply.outcome else { throw Tree.Outcome.unexpected }
        try feed.withDispatcher { $0.move(number, to: page.next) }
        return page
    }

    /// Returns the newest revision through which this subscription has received all its changes, or `nil` if it is
    /// lagging or ahead of the feed. See `ChangeDispatcher.progress(of:)`.
    package func progress() throws -> Int64? { try feed.withDispatcher { $0.progress(of: number) } }

    /// Sets whether this subscription receives a page immediately after each new revision, even if none of its keys
    /// changed. See `ChangeDispatcher.setHurries(_:for:)`.
    package func setHurries(_ hurries: Bool) { feed.setHurries(hurries, for: number) }
}
