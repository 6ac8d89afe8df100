import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests adding a member on a node that rejects the request to host the member.
@Suite struct RefusedMemberTests {
    enum Cause: CaseIterable {
        /// The node has another cluster of the same name.
        case sameName
        /// The node has an old member of the cluster, which was stopped when it was removed.
        case stopped
        /// Like `sameName`, but the cluster has three members, and one of them is down.
        case threeOfWhichOneIsDown
    }

    @Test(arguments: Cause.allCases, [MemberRole.voter, .promotable(target: .zero)])
    func `a node that refuses a new member does not cost the cluster its leader`(
        cause: Cause, role: MemberRole
    ) throws {
        let fleet = try KernelFleet(4)
        let name = try ClusterName("c")
        switch cause {
        case .sameName:
            try fleet.start("c", on: [1])
            try fleet.start("c", on: [4])
        case .stopped:
            try fleet.start("c", on: [1, 4])
            let server = try #require(fleet.server("c", on: 1))
            let client = fleet.client(of: fleet[1])
            client.ask(
                .changeMembers(
                    server.uid, .remove(try ServerID("c@n4")), waits: true, timeoutMilliseconds: 5_000))
            #expect(fleet.run { server.core.configuration.members.count == 1 })
            #expect(fleet[4].kernel.stopServer(of: name) == nil)
        case .threeOfWhichOneIsDown:
            try fleet.start("c", on: [1, 2, 3])
            try fleet.start("c", on: [4])
            fleet.kill(fleet[3])
        }
        fleet.run(milliseconds: 2_000)
        let server = try #require(fleet.server("c", on: 1))
        #expect(server.core.role == .leader)
        let client = fleet.client(of: fleet[1])
        #expect(client.number(client.add(1, to: server.uid)[0]) == 1)
        let change = client.ask(
            .changeMembers(server.uid, .add(on: fleet[4].name, role), waits: true, timeoutMilliseconds: 5_000))
        fleet.run(milliseconds: 10_000)
        #expect(client.number(client.add(1, to: server.uid)[0]) == 2)
        if role == .voter {
            // A client that asked for a voter receives the node's reason, and the leader removes the new member again.
            guard case .error(let error)? = client.response(change) else {
                Issue.record("not refused: \(String(describing: client.response(change)))")
                return
            }
            #expect(error.message.contains("c@n4 was rejected by its node"))
        } else {
            let undo = client.ask(
                .changeMembers(server.uid, .remove(try ServerID("c@n4")), waits: true, timeoutMilliseconds: 5_000))
            guard case .memberChanged? = client.response(undo) else {
                Issue.record("it can't be taken out: \(String(describing: client.response(undo)))")
                return
            }
        }
        #expect(server.core.committedConfiguration.members.allSatisfy { $0.id.node != fleet[4].name })
    }

    /// The error must not be `unknownServer`, because clients retry after that error, and each retry would add and
    /// remove the member again.
    @Test func `a node's rejection of a new member reaches the client with the code refused`() throws {
        let fleet = try KernelFleet(2)
        try fleet.start("c", on: [1, 2])
        #expect(try fleet.changeMembers(.remove(ServerID("c@n2")))?.changed != nil)
        #expect(try fleet[2].kernel.stopServer(of: ClusterName("c")) == nil)
        fleet.run(milliseconds: 500)
        let error = try fleet.changeMembers(.add(on: fleet[2].name, .voter))?.failure
        #expect(error?.code == .refused && error?.message.contains("was stopped") == true)
    }
}
