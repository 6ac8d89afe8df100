/// A small, seeded random number generator (Steele, Lea and Flood 2014). Each member has its own generator, so a run
/// can be reproduced from its seeds. The generator is not cryptographically secure.
package struct SplitMix64: RandomNumberGenerator, Hashable, Sendable {
    private var state: UInt64

    /// Creates a generator that always produces the same sequence for the same seed.
    package init(seed: UInt64) { state = seed }

    /// Returns the next 64 random bits.
    package mutating func next() -> UInt64 {
        state &+= 0x9E37_79B9_7F4A_7C15
        var mixed = state
        mixed = (mixed ^ (mixed >> 30)) &* 0xBF58_476D_1CE4_E5B9
        mixed = (mixed ^ (mixed >> 27)) &* 0x94D0_49BB_1331_11EB
        return mixed ^ (mixed >> 31)
    }

    /// Returns a random duration from `range`. The upper bound is excluded unless it equals the lower bound.
    mutating func duration(in range: ClosedRange<Duration>) -> Duration {
        let lower = range.lowerBound.wholeNanoseconds
        let upper = range.upperBound.wholeNanoseconds
        guard upper > lower else { return range.lowerBound }
        return .nanoseconds(Int64(clamping: lower + next() % (upper - lower)))
    }
}
