import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests queries that read a state machine directly from the node's own process.
@Suite struct LocalQueriesTests {
    private let fleet: KernelFleet
    private let leader: Int
    private let follower: Int
    private let name: ClusterName

    /// Creates a cluster in which one follower is partitioned and has missed the last command.
    init() throws {
        fleet = try KernelFleet(3)
        name = try ClusterName("c")
        try fleet.start("c", on: [1, 2, 3])
        leader = try #require(fleet.leader(of: "c"))
        follower = leader % 3 + 1
        let server = try #require(fleet.server("c", on: leader)).uid
        let client = fleet.client(of: fleet[leader])
        #expect(client.number(client.add(5, to: server)[0]) == 5)
        fleet.run(milliseconds: 100)
        for other in 1...3 where other != follower { fleet.cut(fleet[follower], fleet[other]) }
        #expect(client.number(client.add(2, to: server)[0]) == 7)
    }

    /// Collects the values and errors that a query has returned.
    private final class Shown {
        var values: [Int64] = []
        var errors: [FlotillaError] = []
    }

    private func look(
        _ consistency: QueryConsistency, on number: Int, at cluster: ClusterName? = nil, settling: Bool = true
    ) -> Shown {
        let shown = Shown()
        fleet[number].kernel.engine.look(at: cluster ?? name, consistency, timeout: .seconds(3)) { result in
            switch result {
            case .success(let (machine, context)):
                let counter = (machine as? MachineHost<Counter>)?.state
                if let counter { shown.values.append(counter.answer(Nothing(), at: context)) }
            case .failure(let error): shown.errors.append(error)
            }
        }
        if settling { fleet.settle() }
        return shown
    }

    @Test func `a local read shows a member's own state, and a leader read requires a leader`() {
        #expect(look(.local, on: follower).values == [5])
        #expect(look(.leader, on: leader).values == [7])
        #expect(look(.leader, on: follower).errors.map(\.code) == [.notLeader])
    }

    @Test func `a consistent in-process read sees all acknowledged commands, even on a lagging member`() {
        fleet.heal()
        var looks: [Shown] = []
        let isShown = fleet.run {
            looks.append(look(.consistent, on: follower))
            return looks.contains { !$0.values.isEmpty }
        }
        #expect(isShown)
        #expect(looks.flatMap(\.values).allSatisfy { $0 == 7 })
    }

    @Test func `without a majority, a consistent read fails and reports its error exactly once`() {
        for other in 1...3 where other != leader { fleet.cut(fleet[leader], fleet[other]) }
        let shown = look(.consistent, on: leader)
        #expect(shown.values.isEmpty)
        #expect(fleet.run { !shown.errors.isEmpty })
        fleet.run(milliseconds: 3_500)
        #expect(shown.values.isEmpty && shown.errors.count == 1)
    }

    @Test func `waiting reads fail with shuttingDown when the node stops`() {
        // Do not settle, so that the read still waits for the followers to confirm the leader.
        let shown = look(.consistent, on: leader, settling: false)
        #expect(shown.values.isEmpty && shown.errors.isEmpty)
        fleet[leader].kernel.engine.refuseReads()
        fleet.settle()
        #expect(shown.values.isEmpty && shown.errors.map(\.code) == [.shuttingDown])
    }

    @Test func `a read fails if the node has no member of the cluster`() throws {
        #expect(look(.local, on: leader, at: try ClusterName("d")).errors.map(\.code) == [.unknownCluster])
    }
}
