import FlotillaMemory
import FlotillaWire

/// The sorted keys of one tree node, laid out for searches with few cache misses.
///
/// Each slot stores the *head* of its key inline: the eight bytes after the prefix that all keys of the row share. The
/// heads decide most comparisons, so a search seldom reads a key's own allocation.
struct KeyRow: Sendable {
    fileprivate struct Slot {
        /// The eight bytes of the key at offset `shared`, as a big-endian integer padded with zeros.
        var head: UInt64
        var key: KeyBytes
    }

    private var slots: [Slot] = []
    /// The length in bytes of a prefix that all keys of the row share. The actual common prefix may be longer.
    private var shared = 0
    /// The first 16 bytes of the shared prefix, as two big-endian integers.
    private var prefix: (UInt64, UInt64) = (0, 0)
    /// Whether every key is short enough for `prefix` and its slot's eight inline bytes to represent it completely. If
    /// so, an exact lookup does not need to read the allocations of the stored keys.
    private var areKeysShort = false

    /// An empty row.
    init() {}

    /// Creates a row from `keys`, which must be sorted.
    init(_ keys: some Sequence<KeyBytes>) {
        slots = keys.map { Slot(head: 0, key: $0) }
        readHeads()
    }

    /// The number of keys.
    var count: Int { slots.count }

    /// The memory range of the slots, for prefetching before a search.
    var memory: MemoryRange { MemoryRange(of: slots) }

    /// The key at a position.
    subscript(position: Int) -> KeyBytes { slots[position].key }

    /// The keys from `position` on.
    func suffix(from position: Int) -> some Sequence<KeyBytes> { slots[position...].lazy.map(\.key) }

    /// Returns the position of `key`, or `nil` if the row does not contain the key.
    func exactPosition(of key: UnsafeRawBufferPointer) -> Int? {
        if areKeysShort { return isShort(key) && prefix == prefix(of: key) ? position(ofHeadOf: key) : nil }
        // Skip comparing `key` with the prefix that all keys of the row share. A key without that prefix equals no key
        // in the row, so the search does not find it anyway.
        let (position, found) = search(key)
        return found ? position : nil
    }

    private func position(ofHeadOf key: UnsafeRawBufferPointer) -> Int? {
        let head = ByteOrder.head(of: key, from: shared)
        var (low, high) = (0, slots.count)
        while low < high {
            let middle = (low + high) / 2
            if slots[middle].head < head { low = middle + 1 } else { high = middle }
        }
        return low < slots.count && slots[low].head == head ? low : nil
    }

    /// Returns whether `key` can be represented completely by the row's shared `prefix` and the eight key bytes that a
    /// slot stores inline. The inline bytes cannot represent a trailing zero byte, which is indistinguishable from
    /// padding.
    private func isShort(_ key: UnsafeRawBufferPointer) -> Bool {
        shared <= 16 && (key.count == shared || key.count > shared && key.count <= shared + 8 && key.last != 0)
    }

    private func prefix(of key: UnsafeRawBufferPointer) -> (UInt64, UInt64) {
        let bytes = UnsafeRawBufferPointer(rebasing: key.prefix(shared))
        return (ByteOrder.head(of: bytes, from: 0), ByteOrder.head(of: bytes, from: 8))
    }

    /// Returns the position of the first key that is greater than or equal to `key`, and whether the keys are equal.
    func position(of key: UnsafeRawBufferPointer) -> (position: Int, found: Bool) {
        guard let first = slots.first else { return (0, false) }
        let beginning = first.key.withBytes { first in
            ByteOrder.compare(
                UnsafeRawBufferPointer(rebasing: key.prefix(shared)),
                UnsafeRawBufferPointer(rebasing: first.prefix(shared)))
        }
        if beginning != 0 { return (beginning < 0 ? 0 : count, false) }
        return search(key)
    }

    /// Searches like `position(of:)`, but assumes that `key` begins with the prefix that all keys of the row share. For
    /// any other key, only `found` is meaningful.
    private func search(_ key: UnsafeRawBufferPointer) -> (position: Int, found: Bool) {
        let head = ByteOrder.head(of: key, from: shared)
        var low = 0
        var high = slots.count
        while low < high {
            let middle = (low + high) / 2
            let order = slots[middle].order(head, key)
            if order == 0 { return (middle, true) }
            if order < 0 { low = middle + 1 } else { high = middle }
        }
        return (low, false)
    }

    /// Inserts a key at its sorted position.
    mutating func insert(_ key: KeyBytes, at position: Int) {
        let common = key.withBytes { key in
            slots.first?.key.withBytes { ByteOrder.commonPrefix($0, key, limit: shared) } ?? -1
        }
        let head = key.withBytes { ByteOrder.head(of: $0, from: shared) }
        slots.insert(Slot(head: head, key: key), at: position)
        if common != shared { readHeads() } else if !key.withBytes(isShort) { areKeysShort = false }
    }

    /// Removes a key.
    mutating func remove(at position: Int) { slots.remove(at: position) }

    /// Removes the keys from `position` on.
    mutating func removeSubrange(from position: Int) {
        slots.removeSubrange(position...)
        readHeads()
    }

    /// Appends the keys of another row, which must all sort after the keys of this row.
    mutating func append(contentsOf other: KeyRow) {
        slots.append(contentsOf: other.slots)
        readHeads()
    }

    /// Recomputes the shared prefix and each slot's eight inline bytes. The keys are sorted, so the first and the last
    /// key determine the prefix.
    private mutating func readHeads() {
        guard let first = slots.first?.key, let last = slots.last?.key else { return }
        shared = first.withBytes { first in last.withBytes { ByteOrder.commonPrefix(first, $0, limit: first.count) } }
        prefix = first.withBytes(prefix(of:))
        areKeysShort = true
        for position in slots.indices {
            slots[position].head = slots[position].key.withBytes { ByteOrder.head(of: $0, from: shared) }
            if !slots[position].key.withBytes(isShort) { areKeysShort = false }
        }
    }
}

extension KeyRow.Slot {
    /// Compares the slot's key with `key`. `head` holds the eight bytes of `key` after the row's shared prefix. The
    /// result follows the convention of `memcmp`.
    @inline(__always)
    fileprivate func order(_ head: UInt64, _ key: UnsafeRawBufferPointer) -> Int {
        if self.head != head { return self.head < head ? -1 : 1 }
        return self.key.withBytes { ByteOrder.compare($0, key) }
    }
}
