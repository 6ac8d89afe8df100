import FlotillaSimulation
import Testing

@Suite("Trials of the fleet")
struct FleetTrialTests {
    /// Each trial, and something that it must have led to in one of a few worlds. A trial that gives up early passes too.
    @Test(arguments: [
        (Trial.Kind.moves, "members moved"), (.decommission, "members moved"), (.damagedMembers, "damaged servers"),
        (.healing, "leaders balanced"), (.healing, "censuses that fail"),
        (.forgottenNode, "nodes that learn that they are forgotten"),
    ])
    func `reach what they are there for`(_ kind: Trial.Kind, _ count: String) {
        let isReached = (1...10 as ClosedRange<UInt64>).contains { seed in
            var options = WorldOptions(seed: seed, trial: kind)
            options.activeNanoseconds = min(options.activeNanoseconds, 1_000_000_000)
            let world = World(Plan(seed: seed, options: options))
            #expect(world.run() == nil)
            return world.report.faults[count, default: 0] > 0
        }
        #expect(isReached)
    }
}
