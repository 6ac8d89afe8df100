import Testing

@testable import FlotillaKernel

@Suite struct ClockVotesTests {
    /// Returns the majority range for the local clock `own` and the clocks of the other voters.
    ///
    /// - Parameters:
    ///   - times: the clock of each other voter, or `nil` for a clock that is not known.
    ///   - abstentions: the number of additional voters that never report their clocks.
    private func majority(_ own: UInt64, _ times: [UInt64?] = [], abstentions: Int = 0) -> ClosedRange<UInt64> {
        var votes = ClockVotes()
        votes.begin(with: 1)
        votes.abstain()
        votes.begin(with: own)
        for time in times { votes.add(time) }
        for _ in 0..<abstentions { votes.abstain() }
        return votes.majority()
    }

    @Test func `a single outlying clock is outvoted by the other clocks`() {
        #expect(majority(100, [101, 9_000]) == 101...101)
        #expect(majority(9_000, [100, 101]) == 101...101)
        #expect(majority(1, [100, 101]) == 100...100)
        #expect(majority(1, [100, 101, 9_000, 102]) == 101...101)
    }

    @Test func `if the clocks are split in half, the range of the majority spans both halves`() {
        #expect(majority(100, [9_000]) == 100...9_000)
        #expect(majority(1, [100, 101, 9_000]) == 100...101)
    }

    @Test func `the clock of a single voter is the majority`() { #expect(majority(7) == 7...7) }

    @Test func `an unknown clock does not count towards any majority`() {
        #expect(majority(100, [nil, 102]) == 100...102)
        #expect(majority(100, [101, 102, nil, nil]) == 100...102)
        #expect(majority(100, [101, nil, nil]) == 100...101)
        #expect(majority(100, [nil, nil]) == 100...100)
    }

    @Test func `a voter that never reports its clock is assumed to agree with most other voters`() {
        #expect(majority(100, abstentions: 2) == 100...100)
        #expect(majority(100, [nil], abstentions: 1) == 100...100)
        #expect(majority(100, [9_000], abstentions: 1) == 100...9_000)
        #expect(majority(100, [101, 9_000], abstentions: 2) == 101...101)
        #expect(majority(100, [101, 9_000, nil], abstentions: 1) == 101...101)
    }
}
