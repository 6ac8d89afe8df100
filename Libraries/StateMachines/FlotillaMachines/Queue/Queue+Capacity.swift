import DequeModule
import NIOCore

/// Memory accounting for a queue.
extension Queue {
    /// The estimated memory use of the queue in bytes, assuming that every deduplication key has the maximum length.
    public var estimatedMemoryBytes: Int? {
        bytes + entries.count * 128 + delayed.count * 80 + (recentKeys.count + consumers.count) * 512
    }

    /// Returns whether the command would add a new message.
    public func mayGrow(_ command: Command) -> Bool {
        switch command {
        case .enqueue(_, let key), .enqueueLater(_, let key, _): key.flatMap { idsByKey[$0] } == nil
        default: false
        }
    }

    /// Rebuilds the collections of message IDs to free their unused capacity, which removing elements does not release.
    mutating func shrinkLists() {
        mostEntries = entries.count
        ready = Deque(Array(ready))
        dead = Deque(Array(dead))
        delayed = Deque(Array(delayed))
        dueTimes = Dictionary(uniqueKeysWithValues: delayed.map { ($0.id, $0.due) })
    }
}
