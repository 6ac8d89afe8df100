import DequeModule
import NIOCore

/// The memory of a queue.
extension Queue {
    /// An estimate of the memory that the queue uses, in bytes. Each key counts with the maximum key length.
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

    /// Copies the lists of numbers, which would keep the capacity that they once needed.
    mutating func shrinkLists() {
        mostEntries = entries.count
        ready = Deque(Array(ready))
        dead = Deque(Array(dead))
        delayed = Deque(Array(delayed))
        dueTimes = Dictionary(uniqueKeysWithValues: delayed.map { ($0.id, $0.due) })
    }
}
