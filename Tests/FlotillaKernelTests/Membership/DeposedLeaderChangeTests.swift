import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that only a confirmed leader returns `unknownMember` or `alreadyMember`. Clients treat these errors as
/// success, but a partitioned leader may have an outdated configuration.
@Suite struct DeposedLeaderChangeTests {
    @Test(arguments: [false, true])
    func `a partitioned leader does not report a membership change as already made`(isRemoval: Bool) throws {
        let fleet = try KernelFleet(4)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 500)
        let leader = try #require(fleet.leader(of: "c"))
        let server = try #require(fleet.server("c", on: leader))
        let client = fleet.client(of: fleet[leader])
        let stranger = ServerID(cluster: server.creation.clusterName, node: fleet[4].name)
        let change: MemberChange = isRemoval ? .remove(stranger) : .add(on: fleet[leader].name, .voter)
        func errorOfChange() -> FlotillaError.Code? {
            let asked = client.ask(.changeMembers(server.uid, change, waits: true, timeoutMilliseconds: 10_000))
            #expect(fleet.run { client.response(asked) != nil })
            return if case .error(let error)? = client.response(asked) { error.code } else { nil }
        }
        #expect(errorOfChange() == (isRemoval ? .unknownMember : .alreadyMember))
        for other in 1...3 where other != leader { fleet.cut(fleet[leader], fleet[other]) }
        try #require(server.core.role == .leader)
        #expect(errorOfChange() == .notLeader)
    }

    /// If the response needed a state machine, a client could not retry a removal in a halted cluster.
    @Test func `a halted leader can still report that a member is unknown`() throws {
        let fleet = try KernelFleet(2)
        try fleet.start("c", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        server.failure = MachineFailure(index: server.applied.next, needs: 1, of: 0...0)
        let change = MemberChange.remove(ServerID(cluster: server.creation.clusterName, node: fleet[2].name))
        let response = client.response(
            client.ask(.changeMembers(server.uid, change, waits: true, timeoutMilliseconds: 10_000)))
        let code: FlotillaError.Code? = if case .error(let error)? = response { error.code } else { nil }
        #expect(code == .unknownMember)
    }
}
