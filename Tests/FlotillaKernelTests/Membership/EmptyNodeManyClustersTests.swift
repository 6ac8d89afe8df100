import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests rebuilding a node that had members of many clusters, all of which have their leader on the same node.
@Suite struct EmptyNodeManyClustersTests {
    @Test func `the members of an empty node are replaced a few at a time, not all at once`() throws {
        var configuration = KernelConfiguration()
        configuration.rebuildAfter = .seconds(5)
        let fleet = try KernelFleet(3, configuration: configuration)
        fleet.run(milliseconds: 50)
        for number in 1...60 { try fleet.start("c\(number)", on: [1, 2, 3]) }
        fleet.kill(fleet[3])
        fleet.run(milliseconds: 1_000)
        try fleet.wipe(fleet[3], as: NodeID(high: 9, low: 3))
        func replaced() -> Int {
            fleet[1].events.count { if case .memberReplaced(let name, _) = $0 { !name.isCatalogue } else { false } }
        }
        var most = 0
        for _ in 0..<3_000 where replaced() < 60 {
            let before = replaced()
            fleet.run(milliseconds: 5)
            most = max(most, replaced() - before)
        }
        #expect(replaced() == 60)
        #expect(most <= 10)
    }
}
