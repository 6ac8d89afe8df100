import Testing

@testable import FlotillaEngine

@Suite struct ClockVotesTests {
    /// Returns the majority range for the local clock `own` and the clocks of the other voters.
    ///
    /// - Parameter times: the clock of each other voter, or `nil` for a clock that is not known.
    private func majority(_ own: UInt64, _ times: [UInt64?] = []) -> ClosedRange<UInt64> {
        var votes = ClockVotes()
        votes.begin(with: 1)
        votes.begin(with: own)
        for time in times { votes.add(time) }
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
}
