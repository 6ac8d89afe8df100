import FlotillaWire

/// Guesses the slot of a server from its identity, with one read of a small table. A guess may be wrong or out of date,
/// so it must be checked.
///
/// The table has groups of four entries. An entry is a slot, and above it some bits of the identity's hash.
struct SlotGuesses {
    private static var slotBits: UInt32 { 20 }

    /// Their number is a power of two.
    private(set) var groups: [SIMD4<UInt32>] = [.zero]

    /// The group of a server in a table of a length, and the bits that tell it from the others there.
    @inline(__always)
    private static func place(of uid: ServerUID, among count: Int) -> (group: Int, tag: UInt32) {
        let hash = (uid.high ^ uid.low) &* 0x9e37_79b9_7f4a_7c15
        return (Int(truncatingIfNeeded: hash >> 32) & (count &- 1), UInt32(truncatingIfNeeded: hash >> 53) | 1 << 11)
    }

    /// The guess for a server; 0 if there is none.
    @inline(__always)
    static func slot(of uid: ServerUID, in groups: UnsafeBufferPointer<SIMD4<UInt32>>) -> Int {
        let (place, tag) = place(of: uid, among: groups.count)
        let group = groups[place]
        let matching = SIMD4<UInt32>.zero.replacing(with: group, where: group &>> slotBits .== tag)
        return Int((matching[0] | matching[1] | matching[2] | matching[3]) & (1 << slotBits - 1))
    }

    @inline(__always)
    subscript(uid: ServerUID) -> Int { groups.withUnsafeBufferPointer { Self.slot(of: uid, in: $0) } }

    /// Notes the slot of a server. When the table grows, it forgets the others.
    mutating func note(_ uid: ServerUID, slot: Int, of slotCount: Int) {
        guard slot < 1 << Self.slotBits else { return }
        if groups.count < slotCount {
            var count = groups.count
            while count < slotCount { count *= 2 }
            groups = Array(repeating: .zero, count: count)
        }
        let (place, tag) = Self.place(of: uid, among: groups.count)
        // The entry with the same bits is replaced, or else the oldest.
        let replaced = (0..<3).first { groups[place][$0] >> Self.slotBits == tag } ?? 3
        for position in (0..<replaced).reversed() { groups[place][position + 1] = groups[place][position] }
        groups[place][0] = tag << Self.slotBits | UInt32(slot)
    }
}
