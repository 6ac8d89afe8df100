/// A set of sector numbers within one file, stored as a bitmap.
struct SectorSet: Equatable {
    private var words: [UInt64] = []

    /// Whether the set contains no sectors.
    var isEmpty: Bool { words.allSatisfy { $0 == 0 } }

    /// The number of sectors in the set.
    var count: Int { words.reduce(0) { $0 + $1.nonzeroBitCount } }

    /// The sector numbers in ascending order.
    var members: [Int] {
        var members: [Int] = []
        for (place, word) in words.enumerated() {
            var rest = word
            while rest != 0 {
                members.append(place * 64 + rest.trailingZeroBitCount)
                rest &= rest - 1
            }
        }
        return members
    }

    /// Returns whether the set contains a sector.
    func contains(_ sector: Int) -> Bool {
        sector >> 6 < words.count && words[sector >> 6] & (1 << UInt64(sector & 63)) != 0
    }

    /// Returns whether the set contains any sector in the range.
    func intersects(_ sectors: Range<Int>) -> Bool { sectors.contains { contains($0) } }

    /// Adds a range of sectors.
    mutating func insert(_ sectors: Range<Int>) {
        guard let last = sectors.last else { return }
        while words.count <= last >> 6 { words.append(0) }
        for sector in sectors { words[sector >> 6] |= 1 << UInt64(sector & 63) }
    }

    /// Removes a range of sectors.
    mutating func remove(_ sectors: Range<Int>) {
        for sector in sectors.clamped(to: 0..<words.count * 64) { words[sector >> 6] &= ~(1 << UInt64(sector & 63)) }
    }

    /// Adds all sectors of another set.
    mutating func formUnion(_ other: SectorSet) {
        while words.count < other.words.count { words.append(0) }
        for place in other.words.indices { words[place] |= other.words[place] }
    }

    /// Removes all sectors that `other` contains.
    mutating func subtract(_ other: SectorSet) {
        for place in words.indices where place < other.words.count { words[place] &= ~other.words[place] }
    }
}
