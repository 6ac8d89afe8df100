import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a cluster with four initial members, in which one member is removed and its node is forgotten before another
/// node has started its member.
@Suite struct ForgottenInitialMemberTests {
    private let fleet: KernelFleet
    private let name: ClusterName

    init() throws {
        fleet = try KernelFleet(4)
        name = try ClusterName("c")
    }

    private func forget(_ gone: Int, on number: Int) -> ClientResponse? {
        let client = fleet.client(of: fleet[number])
        let asked = client.ask(
            .forgetNode(fleet[gone].name, [fleet[gone].id], isDryRun: false, timeoutMilliseconds: 5_000))
        _ = fleet.run(atMost: 1_000) { client.response(asked) != nil }
        return client.response(asked)
    }

    @Test func `an initial member that starts late does not add a forgotten node as a peer again`() throws {
        // Give node 4 another cluster with the same name, so that the node cannot start its member yet.
        try fleet.start("c", on: [4])
        for number in 1...3 { fleet.cut(fleet[number], fleet[4]) }
        let cluster = try fleet.start("c", on: [1, 2, 3, 4]).cluster
        fleet.heal()
        fleet.run(milliseconds: 500)
        let leader = try #require((1...3).first { fleet.server("c", on: $0)?.core.role == .leader })
        let gone = leader % 3 + 1
        _ = try fleet[leader].kernel.removeMember(ServerID(cluster: name, node: fleet[gone].name), from: name).get()
        fleet.run(milliseconds: 500)
        fleet.kill(fleet[gone])
        fleet.run(milliseconds: 3_000)
        for number in 1...4 where number != gone { #expect(forget(gone, on: number) == .done) }
        #expect(fleet[4].kernel.peersByID[fleet[gone].id] == nil)

        try fleet[4].kernel.deleteServer(of: name)
        #expect(fleet.run(atMost: 60_000) { fleet.server("c", on: 4)?.creation.clusterID == cluster })
        #expect(fleet[4].kernel.peersByID[fleet[gone].id] == nil, "node 4 dials the forgotten node")
        #expect(fleet.run { fleet.server("c", on: 4)?.core.leader != nil })
    }
}
