import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import TestSupport
import Testing

/// Tests calls that select a cluster's members by node name.
@Suite(.timeLimit(.minutes(2)), .realTime) struct NamedMemberTests {
    private static let timeout = Duration.seconds(20)

    /// Runs a test with three connected nodes.
    private func withFleet(_ body: (FlotillaClient, [NodeName]) async throws -> Void) async throws {
        try await withNodes(3) { nodes in
            for node in nodes[1...] { try await node.store.join(nodes[0].store.node.address, timeout: Self.timeout) }
            try await body(nodes[0].store.client, nodes.map(\.store.node.name))
        }
    }

    @Test func `members can be started from a ClusterPlan, and each member can be queried by its node`() async throws {
        try await withFleet { client, names in
            let plan = ClusterPlan(try ClusterName("visits"), machine: "counter", nodes: Array(names[..<2]))
            for name in names[..<2] { try await client.startServer(on: name, of: plan, timeout: Self.timeout) }
            let visits = client.cluster(plan.name, of: Counter.self)
            try await visits.triggerElection(on: names[1], timeout: Self.timeout)
            let added = try await visits.process(Counter.Command(amount: 5), timeout: Self.timeout)
            for name in names[..<2] {
                let result = try await visits.ask(
                    Nothing(), on: name, after: AppliedEntry(index: added.index), timeout: Self.timeout)
                #expect(result.answer == 5 && result.name?.node == name)
                #expect(try await visits.query(Nothing(), on: name) == 5)
                #expect(try await visits.leader(on: name) == added.leader)
            }
            #expect(await code { _ = try await visits.query(Nothing(), on: names[2]) } == .unknownMember)
            #expect(await code { _ = try await visits.leader(on: names[2]) } == .unknownMember)
        }
    }

    @Test func `setMembers replaces a cluster's members, even if it is repeated or called concurrently`() async throws {
        try await withFleet { client, names in
            let name = try ClusterName("visits")
            _ = try await client.startCluster(name, machine: "counter", nodes: [names[0]], timeout: Self.timeout)
            let visits = client.cluster(name, of: Counter.self)
            try await visits.process(Counter.Command(amount: 5), timeout: Self.timeout)
            async let beside: Void = visits.setMembers(Array(names[1...]), timeout: Self.timeout)
            for _ in 0..<2 { try await visits.setMembers(Array(names[1...]), timeout: Self.timeout) }
            try await beside
            let members = try await visits.members(timeout: Self.timeout).configuration.members
            #expect(members.filter(\.isVoter).map(\.id.node) == Array(names[1...]) && members.count == 2)
            #expect(try await visits.query(Nothing(), timeout: Self.timeout) == 5)
            #expect(await code { try await visits.setMembers([]) } == .invalidArgument)
        }
    }
}
