import FlotillaSimulation
import Testing

@Suite("Scripted fleet scenarios")
struct FleetScenarioTests {
    /// Each argument pairs a scenario with an event that it must cause for at least one of ten seeds. A scenario that
    /// gives up early also passes, so passing alone does not show that it tested anything.
    @Test(arguments: [
        (Scenario.Kind.moves, "members moved"), (.decommission, "members moved"),
        (.corruptedMembers, "damaged servers"),
        (.healing, "leaders balanced"), (.healing, "censuses that fail"),
        (.forgottenNode, "nodes that learn that they are forgotten"),
    ])
    func `each scenario causes the event that it is meant to test`(_ kind: Scenario.Kind, _ count: String) {
        let isReached = (1...10 as ClosedRange<UInt64>).contains { seed in
            var options = WorldOptions(seed: seed, scenario: kind)
            options.activeNanoseconds = min(options.activeNanoseconds, 1_000_000_000)
            let world = World(Plan(seed: seed, options: options))
            #expect(world.run() == nil)
            return world.report.faults[count, default: 0] > 0
        }
        #expect(isReached)
    }
}
