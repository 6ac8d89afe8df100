import FlotillaConsensus

/// A seeded random number generator. Each component of a simulation has its own generator, so that an extra draw in one
/// component does not change the numbers that the others get.
package struct Randomness {
    private var generator: SplitMix64

    /// Creates a generator from a seed.
    package init(seed: UInt64) { generator = SplitMix64(seed: seed) }

    /// Returns the generator for one component of a simulation, identified by a label and a number.
    ///
    /// The label `part` is hashed into the seed. Changing a label therefore changes the simulation that each seed
    /// produces.
    package static func of(_ part: StaticString, _ number: Int = 0, seed: UInt64) -> Randomness {
        var hash = seed ^ 0x9e37_79b9_7f4a_7c15
        part.withUTF8Buffer { for byte in $0 { hash = (hash ^ UInt64(byte)) &* 0x0000_0100_0000_01b3 } }
        var generator = SplitMix64(seed: hash &+ UInt64(truncatingIfNeeded: number) &* 0xd6e8_feb8_6659_fd93)
        return Randomness(seed: generator.next())
    }

    /// Returns 64 random bits.
    package mutating func bits() -> UInt64 { generator.next() }

    /// Returns a random integer in the range.
    package mutating func number(_ range: ClosedRange<Int>) -> Int {
        let width = UInt64(range.upperBound - range.lowerBound) + 1
        return range.lowerBound + Int(generator.next() % width)
    }

    /// Returns a random duration in the range, in nanoseconds.
    package mutating func time(_ range: ClosedRange<UInt64>) -> UInt64 {
        let width = range.upperBound - range.lowerBound
        return range.lowerBound + (width == 0 ? 0 : generator.next() % (width + 1))
    }

    /// Returns true with a probability of `perMille` in a thousand.
    package mutating func chance(perMille: Int) -> Bool { number(0...999) < perMille }

    /// Returns a random element.
    package mutating func pick<Thing>(_ things: [Thing]) -> Thing { things[number(0...(things.count - 1))] }

    /// Returns the elements in a random order.
    mutating func shuffled<Thing>(_ things: [Thing]) -> [Thing] {
        var things = things
        for place in things.indices { things.swapAt(place, number(place...things.count - 1)) }
        return things
    }
}
