import FlotillaMemory
import FlotillaWire

/// A hash table keyed by member UID, for lookups that happen for every command. Its hash function is much cheaper than
/// that of `Dictionary`, and it can prefetch an element into the CPU cache.
///
/// The table uses open addressing with linear probing, and is at most half full. The order of its elements differs from
/// process to process.
struct ServerMap<Value> {
    /// The keys of the table. The array's length is a power of two, and each value is at the same position in `slots`
    /// as its key.
    private var keys: [ServerUID?]
    private var slots: [Value?]
    /// The number of members.
    private(set) var count = 0
    /// A per-process random hash seed, which prevents an attacker from choosing UIDs that collide.
    private let seed = UInt64(truncatingIfNeeded: Hasher().finalize())

    /// Creates an empty map that can hold `capacity` members without growing.
    init(capacity: Int = 0) {
        var length = 2
        while length < 2 * capacity { length *= 2 }
        keys = Array(repeating: nil, count: length)
        slots = Array(repeating: nil, count: length)
    }

    /// All values, in no particular order.
    var values: [Value] { slots.compactMap { $0 } }

    func contains(_ uid: ServerUID) -> Bool { keys[position(of: uid)] != nil }

    subscript(uid: ServerUID) -> Value? {
        @inline(__always) get { slots[position(of: uid)] }
        set {
            let place = position(of: uid)
            guard let newValue else { return remove(at: place) }
            slots[place] = newValue
            if keys[place] == nil { occupy(place, by: uid) }
        }
    }

    /// Adds a value for a member, unless the map already contains the member.
    ///
    /// - Returns: the existing value, or `nil` if the member was added.
    @inline(__always)
    mutating func add(_ value: Value, ifNew uid: ServerUID) -> Value? {
        let place = position(of: uid)
        guard keys[place] == nil else { return slots[place] }
        slots[place] = value
        occupy(place, by: uid)
        return nil
    }

    /// Removes all members, and keeps enough capacity for about the same number of members.
    mutating func removeAll() {
        guard keys.count <= 16 * count else { return self = ServerMap(capacity: count) }
        for place in keys.indices { (keys[place], slots[place]) = (nil, nil) }
        count = 0
    }

    /// Changes the value of a member in place.
    ///
    /// - Returns: `false` if the map does not contain the member.
    @discardableResult
    mutating func update(_ uid: ServerUID, _ change: (inout Value) -> Void) -> Bool {
        let place = position(of: uid)
        guard keys[place] != nil else { return false }
        // The force unwrap is safe, because every occupied key has a value.
        change(&slots[place]!)
        return true
    }

    /// Prefetches a member's key and value slots into the CPU cache, without waiting for the load.
    @inline(__always)
    func prefetch(_ uid: ServerUID) {
        let place = home(of: uid)
        keys.withUnsafeBufferPointer { MemoryRange($0.baseAddress.map { $0 + place }, bytes: 24).prefetch() }
        slots.withUnsafeBufferPointer {
            MemoryRange($0.baseAddress.map { $0 + place }, bytes: MemoryLayout<Value?>.size).prefetch()
        }
    }

    /// Returns the slot at which linear probing for `uid` begins.
    @inline(__always)
    private func home(of uid: ServerUID) -> Int {
        var hash = (uid.high ^ seed) &* 0x9e37_79b9_7f4a_7c15
        hash = (hash ^ hash >> 32 ^ uid.low) &* 0xbf58_476d_1ce4_e5b9
        return Int(truncatingIfNeeded: hash >> 32) & (keys.count &- 1)
    }

    /// Returns the slot that holds `uid`, or the free slot in which `uid` would be inserted.
    @inline(__always)
    private func position(of uid: ServerUID) -> Int {
        var place = home(of: uid)
        while let key = keys[place], key.low != uid.low || key.high != uid.high {
            place = (place &+ 1) & (keys.count &- 1)
        }
        return place
    }

    @inline(__always)
    private mutating func occupy(_ place: Int, by uid: ServerUID) {
        keys[place] = uid
        count += 1
        if 2 * count > keys.count { grow() }
    }

    private mutating func grow() {
        var larger = ServerMap(capacity: count)
        for case (let key?, let value) in zip(keys, slots) { larger[key] = value }
        (keys, slots) = (larger.keys, larger.slots)
    }

    /// Empties a slot, and shifts back the following elements whose lookups would otherwise stop at the empty slot.
    private mutating func remove(at place: Int) {
        guard keys[place] != nil else { return }
        count -= 1
        let mask = keys.count - 1
        var (gap, next) = (place, (place + 1) & mask)
        while let key = keys[next] {
            if (next - home(of: key)) & mask >= (next - gap) & mask {
                (keys[gap], slots[gap]) = (key, slots[next])
                gap = next
            }
            next = (next + 1) & mask
        }
        (keys[gap], slots[gap]) = (nil, nil)
    }
}

extension ServerMap: Sendable where Value: Sendable {}
