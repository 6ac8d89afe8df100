import FlotillaConsensus
import HeapModule

/// A min-heap of the deadlines of all members on the node.
///
/// A member's deadline changes with almost every Raft step, usually to a later time. To avoid heap operations, the
/// engine inserts a new deadline only if it is earlier than the member's entry in the heap. If an entry expires before
/// the member's actual deadline, the engine inserts an entry for the actual deadline.
struct DeadlineHeap {
    private struct Entry: Comparable {
        var instant: Instant
        var slot: Int

        static func < (left: Entry, right: Entry) -> Bool {
            left.instant != right.instant ? left.instant < right.instant : left.slot < right.slot
        }
    }

    private var heap = Heap<Entry>()

    var earliest: Instant? { heap.min?.instant }

    /// Adds a deadline for the member in `slot`.
    mutating func insert(_ instant: Instant, slot: Int) { heap.insert(Entry(instant: instant, slot: slot)) }

    /// Removes up to `limit` obsolete entries from the top of the heap, and stops at the first entry that is not
    /// obsolete.
    mutating func dropEarliest(atMost limit: Int, where isObsolete: (_ slot: Int, _ instant: Instant) -> Bool) {
        var rest = limit
        while rest > 0, let entry = heap.min, isObsolete(entry.slot, entry.instant) {
            heap.removeMin()
            rest -= 1
        }
    }

    /// Removes the earliest entry if it is due.
    mutating func popDue(_ now: Instant) -> (slot: Int, instant: Instant)? {
        guard let entry = heap.min, entry.instant <= now else { return nil }
        heap.removeMin()
        return (entry.slot, entry.instant)
    }
}
