/// Shares room among holders, such as the bytes of a buffer among clusters.
///
/// About 3 % is reserved for holders that have at most an eighth of what the largest has, so that a large one can't
/// block them.
package struct Share: Sendable {
    private let limit: Int
    /// By the number of the holder. These numbers are small, and not negative.
    private var holdings: [Int] = []
    /// What all holders have together.
    package private(set) var used = 0

    package init(limit: Int) { self.limit = limit }

    /// What one holder has.
    package subscript(holder: Int) -> Int { holder < holdings.count ? holdings[holder] : 0 }

    /// Whether a holder may have so much more.
    package func admits(_ amount: Int, for holder: Int) -> Bool {
        if used + amount <= limit - limit / 32 { return true }
        let wanted = self[holder] + amount
        return used + amount <= limit && holdings.contains { wanted <= $0 / 8 }
    }

    /// Counts room as taken, whether it was admitted or not.
    package mutating func charge(_ amount: Int, to holder: Int) {
        while holdings.count <= holder { holdings.append(0) }
        holdings[holder] += amount
        used += amount
    }

    package mutating func release(_ amount: Int, of holder: Int) {
        precondition(amount <= self[holder], "holder \(holder) releases \(amount), and has \(self[holder])")
        charge(-amount, to: holder)
    }
}
