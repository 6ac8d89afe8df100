import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Synchronization

/// Tracks the `ChangeFeed` that a client's new watches of one tree share.
final class CurrentFeed: Sendable {
    private struct Current {
        weak var feed: ChangeFeed?
        var identity: ClusterID?
    }

    private let current = Mutex(Current())

    /// Adds a watch to the running feed, or starts a new feed if none is running for this cluster ID.
    func join(
        _ origin: WatchOrigin, _ wake: @escaping ChangeFeed.Wake, _ add: (inout ChangeDispatcher) -> Int
    ) -> (feed: ChangeFeed, number: Int) {
        current.withLock { current in
            var running = current.identity == origin.tree.identity ? current.feed : nil
            while true {
                let feed = running ?? ChangeFeed(after: origin.revision)
                guard let number = feed.add(wake, add) else {
                    running = nil
                    continue
                }
                if running == nil {
                    current = Current(feed: feed, identity: origin.tree.identity)
                    // Use a detached task, because the feed serves the watches of all tasks. The task finishes when the
                    // last watch is removed.
                    Task.detached { await feed.run(ClusterPoller(of: origin.tree)) }
                }
                return (feed, number)
            }
        }
    }
}
