import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite struct FoundingStateTests {
    private let initial = FoundingState(waitingFor: .seconds(1), now: .zero)

    @Test func `an empty node waits a limited time for an existing fleet`() {
        let state = initial
        let later = Instant.zero + .seconds(1)
        #expect(state.reasonToWait(with: Roster(), at: .zero) != nil)
        #expect(state.reasonToWait(with: Roster(), at: later) == nil)
    }

    @Test func `a merged or recovered fleet ID switches all rules to those of a founded fleet`() throws {
        let fleet = FleetID(high: 1, low: 1)
        var row = Roster.Node(try KernelFleet(1)[1].kernel.identity)
        row.facts.fleet = fleet
        var book = RosterBook(Roster(), founding: initial)
        let unfounded = book.founding
        _ = book.merge(row)
        let recovered = RosterBook(book.roster, founding: initial).founding
        for (state, isFounded) in [(unfounded, false), (book.founding, true), (recovered, true)] {
            let before: Set = [
                state.mayAdoptFleet, state.clearsReplacedMark, state.censusNeedsAllPeers,
                state.joinsFleet(of: book.roster),
            ]
            let after: Set = [
                state.usesCatalogue, state.tracksDiskGenerations, state.ignoresDeadPeers,
                state.offersFleet(to: Roster()), state.isForeign(FleetID(high: 2, low: 2)),
            ]
            let never: Set = [
                state.isForeign(fleet), state.joinsFleet(of: Roster()), state.offersFleet(to: book.roster),
            ]
            #expect(before == [!isFounded])
            #expect(after == [isFounded])
            #expect(never == [false])
            #expect(state.levelForSilentNodes == (isFounded ? .healing : .original))
        }
    }
}
