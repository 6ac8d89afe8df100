import FlotillaWire

/// A small cache that guesses a member's slot in `ServerTable` from its UID with one memory read. A guess can be wrong
/// or stale, so the caller must verify it.
///
/// The cache consists of groups of four entries. Each entry has a slot in its low bits, and a tag from the UID's hash
/// in its high bits.
struct SlotGuesses {
    private static var slotBits: UInt32 { 20 }

    /// The groups of four cache entries. The number of groups is a power of two.
    private(set) var groups: [SIMD4<UInt32>] = [.zero]

    /// Returns the group for `uid` in a table of `count` groups, and the tag that distinguishes `uid` from the other
    /// entries of the group.
    @inline(__always)
    private static func place(of uid: ServerUID, among count: Int) -> (group: Int, tag: UInt32) {
        let hash = (uid.high ^ uid.low) &* 0x9e37_79b9_7f4a_7c15
        return (Int(truncatingIfNeeded: hash >> 32) & (count &- 1), UInt32(truncatingIfNeeded: hash >> 53) | 1 << 11)
    }

    /// Returns the guessed slot of the member `uid`, or 0 if the cache has no entry for the member.
    @inline(__always)
    static func slot(of uid: ServerUID, in groups: UnsafeBufferPointer<SIMD4<UInt32>>) -> Int {
        let (place, tag) = place(of: uid, among: groups.count)
        let group = groups[place]
        let matching = SIMD4<UInt32>.zero.replacing(with: group, where: group &>> slotBits .== tag)
        return Int((matching[0] | matching[1] | matching[2] | matching[3]) & (1 << slotBits - 1))
    }

    @inline(__always)
    subscript(uid: ServerUID) -> Int { groups.withUnsafeBufferPointer { Self.slot(of: uid, in: $0) } }

    /// Caches the slot of the member `uid`. If the cache must grow, all other entries are discarded.
    mutating func note(_ uid: ServerUID, slot: Int, of slotCount: Int) {
        guard slot < 1 << Self.slotBits else { return }
        if groups.count < slotCount {
            var count = groups.count
            while count < slotCount { count *= 2 }
            groups = Array(repeating: .zero, count: count)
        }
        let (place, tag) = Self.place(of: uid, among: groups.count)
        // Replace the entry with the same tag if there is one, and otherwise the oldest entry of the group.
        let replaced = (0..<3).first { groups[place][$0] >> Self.slotBits == tag } ?? 3
        for position in (0..<replaced).reversed() { groups[place][position + 1] = groups[place][position] }
        groups[place][0] = tag << Self.slotBits | UInt32(slot)
    }
}
