import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Synchronization

/// The `ChangeFeed` that new watches of one client and tree join.
final class CurrentFeed: Sendable {
    private struct Current {
        weak var feed: ChangeFeed?
        var identity: ClusterID?
    }

    private let current = Mutex(Current())

    /// Adds a watch to the running feed, or starts one.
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
                    // Detached, because it serves the watches of all tasks. It ends with the last of them.
                    Task.detached { await feed.run(ClusterPoller(of: origin.tree)) }
                }
                return (feed, number)
            }
        }
    }
}
