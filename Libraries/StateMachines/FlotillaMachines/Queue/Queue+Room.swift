import DequeModule
import NIOCore

/// The memory of a queue.
extension Queue {
    /// Keys count with their longest length.
    public var estimatedMemoryBytes: Int? {
        bytes + entries.count * 128 + delayed.count * 80 + (recentKeys.count + consumers.count) * 512
    }

    /// New messages do.
    public func mayGrow(_ command: Command) -> Bool {
        switch command {
        case .enqueue(_, let key), .enqueueLater(_, let key, _): key.flatMap { idsByKey[$0] } == nil
        default: false
        }
    }

    /// Copies the lists of numbers, which would keep the capacity that they once needed.
    mutating func shrinkLists() {
        mostEntries = entries.count
        ready = Deque(Array(ready))
        dead = Deque(Array(dead))
        delayed = Deque(Array(delayed))
        dueTimes = Dictionary(uniqueKeysWithValues: delayed.map { ($0.id, $0.due) })
    }
}
