import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine

@Suite struct SlotGuessesTests {
    @Test func `the slot cache guesses correctly for at least 98 percent of 1,000 members`() {
        var random = SplitMix64(seed: 1)
        let uids = (0..<1_000).map { _ in ServerUID.random(using: &random) }
        var guesses = SlotGuesses()
        for (slot, uid) in uids.enumerated() { guesses.note(uid, slot: slot, of: uids.count) }
        #expect(uids.enumerated().count { guesses[$0.element] == $0.offset } >= 980)
    }

    @Test func `caching a new slot for a member replaces the member's earlier slot`() {
        var guesses = SlotGuesses()
        let uid = ServerUID(high: 3, low: 4)
        for slot in [5, 2] { guesses.note(uid, slot: slot, of: 8) }
        #expect(guesses[uid] == 2)
    }
}
