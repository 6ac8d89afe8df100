/// An ID that is sorted by another value first.
struct Ranked<Rank: Comparable & Sendable>: Comparable, Sendable {
    let rank: Rank
    let id: UInt64

    init(_ rank: Rank, _ id: UInt64) { (self.rank, self.id) = (rank, id) }

    static func < (left: Self, right: Self) -> Bool {
        left.rank == right.rank ? left.id < right.id : left.rank < right.rank
    }
}

/// A sorted set of ranked IDs with constant-time copies, in which every operation takes logarithmic time.
///
/// A queue's IDs are mostly consecutive, so one element of the tree covers 64 IDs.
struct RankedSet<Rank: Comparable & Sendable>: Sendable {
    typealias Member = Ranked<Rank>

    private struct Block: SharedTreeElement {
        /// The lowest member that the block can contain.
        let key: Member
        /// One bit for each ID. At least one bit is set.
        let bits: UInt64

        var summary: SharedTreeSummary { SharedTreeSummary(count: bits.nonzeroBitCount) }

        /// Returns the member for the lowest bit of `bits`.
        func member(_ bits: UInt64) -> Member { Member(key.rank, key.id + UInt64(bits.trailingZeroBitCount)) }
    }

    private var tree = SharedTree<Block>()

    var count: Int { tree.count }
    var isEmpty: Bool { count == 0 }
    var first: Member? { tree.first.map { $0.member($0.bits) } }

    /// Returns the lowest member that is greater than or equal to `start`.
    func first(from start: Member) -> Member? {
        var found: Member?
        visit(from: start) { member in
            found = member
            return false
        }
        return found
    }

    /// Returns up to `limit` members of `start...end` in ascending order. A `nil` bound is unlimited.
    func members(from start: Member? = nil, through end: Member? = nil, limit: Int = .max) -> [Member] {
        var members: [Member] = []
        visit(from: start) { member in
            guard members.count < limit, end.map({ member <= $0 }) ?? true else { return false }
            members.append(member)
            return true
        }
        return members
    }

    /// Inserts or removes a member.
    mutating func set(_ member: Member, isMember: Bool) {
        let (key, bit) = (Self.key(of: member), UInt64(1) << (member.id % 64))
        var isEmpty = false
        tree.update(key) { block in
            let bits = isMember ? (block?.bits ?? 0) | bit : (block?.bits ?? 0) & ~bit
            isEmpty = bits == 0
            return Block(key: key, bits: bits)
        }
        if isEmpty { tree.remove(key) }
    }

    private static func key(of member: Member) -> Member { Member(member.rank, member.id & ~63) }

    private func visit(from start: Member?, _ body: (Member) -> Bool) {
        let firstKey = start.map(Self.key)
        tree.visit(from: firstKey) { block in
            var bits = block.bits
            if let start, block.key == firstKey { bits &= .max << (start.id % 64) }
            while bits != 0 {
                guard body(block.member(bits)) else { return false }
                bits &= bits - 1
            }
            return true
        }
    }
}

/// A sorted set of IDs.
struct IDSet: Sendable {
    private struct NoRank: Comparable { static func < (left: Self, right: Self) -> Bool { false } }

    private var ids = RankedSet<NoRank>()

    var count: Int { ids.count }
    var isEmpty: Bool { ids.isEmpty }
    var first: UInt64? { ids.first?.id }

    /// Returns the lowest ID that is greater than or equal to `start`.
    func first(from start: UInt64) -> UInt64? { ids.first(from: Ranked(NoRank(), start))?.id }

    /// Returns up to `limit` IDs of `start...end` in ascending order.
    func members(from start: UInt64 = 0, through end: UInt64 = .max, limit: Int = .max) -> [UInt64] {
        ids.members(from: Ranked(NoRank(), start), through: Ranked(NoRank(), end), limit: limit).map(\.id)
    }

    /// Inserts or removes an ID.
    mutating func set(_ id: UInt64, isMember: Bool) { ids.set(Ranked(NoRank(), id), isMember: isMember) }
}
