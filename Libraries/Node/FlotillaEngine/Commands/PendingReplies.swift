import FlotillaMemory
import FlotillaWire

/// The clients that are waiting for their commands to be applied, stored in a ring buffer indexed by log position. A
/// dictionary would double the processing cost of a command.
///
/// A deposed leader keeps its ring buffer, so that few outcomes remain unknown. If an entry survives, its client gets
/// the reply when this member applies the entry. If an entry is overwritten, its client moves to `DisplacedReplies`.
struct PendingReplies {
    /// Identifies the connection and request of a client that is waiting for a reply.
    struct Waiter {
        var link: LinkID
        var correlation: UInt64
        var bytes: Int
        /// Whether the command is included in its connection's count of outstanding commands.
        var isCounted = true
    }

    private struct Slot {
        var link: UInt64 = 0
        var correlation: UInt64 = 0
        var bytes: UInt32 = 0
    }

    private var slots: [Slot] = []
    private var mask = 0
    /// The log index that corresponds to the oldest slot in the ring buffer.
    private(set) var first: LogIndex = .zero
    private(set) var count = 0

    var isEmpty: Bool { count == 0 }

    var memory: MemoryRange { MemoryRange(of: slots) }

    private func position(_ index: LogIndex) -> Int { Int(truncatingIfNeeded: index.rawValue) & mask }

    /// Registers the client that waits for the entry at `index`. Indexes must increase between calls. Skipped indexes
    /// get empty slots.
    mutating func append(_ index: LogIndex, link: LinkID, correlation: UInt64, bytes: Int) {
        if count == 0 { first = index }
        let distance = index - first
        precondition(distance >= count, "an entry at \(index) already has a waiter; the last is at \(first + count)")
        if distance >= slots.count { grow(to: distance + 1) }
        while count < distance {
            slots[position(first + count)] = Slot()
            count += 1
        }
        slots[position(index)] = Slot(
            link: link.rawValue, correlation: correlation, bytes: UInt32(truncatingIfNeeded: bytes))
        count += 1
    }

    private mutating func grow(to needed: Int) {
        var capacity = max(slots.count, 2)
        while capacity < needed { capacity *= 2 }
        var grown = [Slot](repeating: Slot(), count: capacity)
        for offset in 0..<count {
            let index = first + offset
            grown[Int(truncatingIfNeeded: index.rawValue) & (capacity - 1)] = slots[position(index)]
        }
        slots = grown
        mask = capacity - 1
    }

    /// Frees the ring buffer's storage if no client is waiting.
    mutating func releaseSpareMemory() {
        guard count == 0, !slots.isEmpty else { return }
        slots = []
        mask = 0
    }

    /// Returns whether any client may be waiting for an entry from `low` through `high`. The result can be a false
    /// positive.
    func mayWait(from low: LogIndex, through high: LogIndex) -> Bool {
        count > 0 && low < first + count && high >= first
    }

    /// Removes and returns the client of the entry at `index`, and discards the clients of all earlier entries. Indexes
    /// must increase between calls.
    mutating func remove(_ index: LogIndex) -> Waiter? {
        guard count > 0, index >= first, index < first + count else { return nil }
        let slot = slots[position(index)]
        count -= (index - first) + 1
        first = index.next
        guard slot.link != 0 else { return nil }
        return Waiter(link: LinkID(rawValue: slot.link), correlation: slot.correlation, bytes: Int(slot.bytes))
    }

    /// Removes and returns the client of the entry at `index`, as `remove(_:)` does, but only if the client is on the
    /// connection `link`.
    mutating func remove(_ index: LogIndex, if link: LinkID) -> Waiter? {
        guard count > 0, index >= first, index < first + count, slots[position(index)].link == link.rawValue else {
            return nil
        }
        return remove(index)
    }

    /// Removes and returns the clients of all entries through `index`.
    mutating func drain(through index: LogIndex) -> [Waiter] {
        var waiters: [Waiter] = []
        while count > 0, first <= index {
            let next = first
            if let waiter = remove(next) { waiters.append(waiter) }
        }
        return waiters
    }

    /// Removes and returns the clients of all entries from `index` on.
    mutating func drain(from index: LogIndex) -> [Waiter] { drainWithIndexes(from: index).map(\.waiter) }

    /// Removes and returns the clients of all entries from `index` on, with the entries' indexes.
    mutating func drainWithIndexes(from index: LogIndex) -> [(index: LogIndex, waiter: Waiter)] {
        guard count > 0, index < first + count else { return [] }
        let start = max(index, first)
        var waiters: [(index: LogIndex, waiter: Waiter)] = []
        var next = start
        while next < first + count {
            let slot = slots[position(next)]
            if slot.link != 0 {
                let waiter = Waiter(
                    link: LinkID(rawValue: slot.link), correlation: slot.correlation, bytes: Int(slot.bytes))
                waiters.append((next, waiter))
            }
            next = next.next
        }
        count = start - first
        return waiters
    }
}
