import FlotillaMemory
import FlotillaWire

/// The clients that wait for their commands to be applied: a ring indexed by log position. A dictionary would cost as
/// much per command as everything else together.
///
/// A leader that is deposed keeps its ring, so that few outcomes stay unknown. An entry that survives is answered when
/// it is applied here. The client of a displaced one waits until its outcome is known (`DisplacedReplies`).
struct PendingReplies {
    /// A waiting client.
    struct Waiter {
        var link: LinkID
        var correlation: UInt64
        var bytes: Int
        /// Whether its command counts as open on its connection.
        var isCounted = true
    }

    private struct Slot {
        var link: UInt64 = 0
        var correlation: UInt64 = 0
        var bytes: UInt32 = 0
    }

    private var slots: [Slot] = []
    private var mask = 0
    /// The index of the oldest slot.
    private(set) var first: LogIndex = .zero
    private(set) var count = 0

    var isEmpty: Bool { count == 0 }

    var memory: MemoryRange { MemoryRange(of: slots) }

    private func position(_ index: LogIndex) -> Int { Int(truncatingIfNeeded: index.rawValue) & mask }

    /// Adds the client of an entry. Indexes must rise; those that are left out have no client.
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

    /// Frees the memory of the ring while nobody waits.
    mutating func releaseSpareMemory() {
        guard count == 0, !slots.isEmpty else { return }
        slots = []
        mask = 0
    }

    /// Whether a client may wait for an entry from `low` through `high`.
    func mayWait(from low: LogIndex, through high: LogIndex) -> Bool {
        count > 0 && low < first + count && high >= first
    }

    /// Removes and returns the client of the entry at `index` and forgets all before it. Indexes must rise from call to call.
    mutating func remove(_ index: LogIndex) -> Waiter? {
        guard count > 0, index >= first, index < first + count else { return nil }
        let slot = slots[position(index)]
        count -= (index - first) + 1
        first = index.next
        guard slot.link != 0 else { return nil }
        return Waiter(link: LinkID(rawValue: slot.link), correlation: slot.correlation, bytes: Int(slot.bytes))
    }

    /// Does the same if the client is on the given connection; otherwise changes nothing.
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
