/// Divides a limited capacity among holders, such as the bytes of a buffer among clusters.
///
/// About 3 % of the capacity is reserved for holders that use at most an eighth as much as the largest holder, so that
/// a large holder cannot block small holders.
package struct Share: Sendable {
    private let limit: Int
    /// The amount that each holder uses, indexed by holder number. Holder numbers must be small and non-negative.
    private var holdings: [Int] = []
    /// The total amount that all holders use.
    package private(set) var used = 0

    package init(limit: Int) { self.limit = limit }

    /// The amount that one holder uses.
    package subscript(holder: Int) -> Int { holder < holdings.count ? holdings[holder] : 0 }

    /// Returns whether the holder may use an additional `amount`.
    package func admits(_ amount: Int, for holder: Int) -> Bool {
        if used + amount <= limit - limit / 32 { return true }
        let wanted = self[holder] + amount
        return used + amount <= limit && holdings.contains { wanted <= $0 / 8 }
    }

    /// Records that the holder uses an additional `amount`, even if `admits` would reject the amount.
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
