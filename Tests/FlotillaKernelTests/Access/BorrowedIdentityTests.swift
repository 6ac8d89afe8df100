import FlotillaAccess
import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that a client that may administer only some clusters cannot affect another cluster by creating a member with
/// that cluster's ID.
@Suite struct BorrowedIdentityTests {
    private static let uid = ServerUID(high: 50, low: 50)

    private let fleet: KernelFleet
    /// The ID of a cluster on nodes 1 to 3, which the client may only observe.
    private let orders: ClusterID
    /// A client that is connected to node 4, and may administer only the cluster `mine`.
    private let client: TestClient

    init() throws {
        let fleet = try KernelFleet(4)
        let started = try fleet.start("orders", on: [1, 2, 3])
        let sum = try fleet.add(5, at: 1, of: "orders")
        #expect(sum == 5)
        let file = try AccessFile("client/team admin mine\nclient/team observe *")
        let rules = AccessRules(file: file, isEnforced: true) { identity, _ in
            ClusterID(high: ~identity.high, low: identity.low)
        }
        for node in fleet.nodes { node.kernel.engine.setAccess(rules) }
        self.fleet = fleet
        orders = started.cluster
        client = try fleet.client(of: fleet[4], as: Speaker("client/team"))
    }

    private func expectOrdersUnharmed() throws {
        fleet.run(milliseconds: 3_000)
        for number in 1...3 {
            let server = try #require(fleet.server("orders", on: number))
            let isWell = !server.core.isRemoved && server.failure == nil
            #expect(isWell, "on n\(number)")
        }
        let leader = try #require(fleet.leader(of: "orders"))
        let sum = try fleet.add(1, at: leader, of: "orders")
        #expect(sum == 6)
    }

    private var refusal: ClientResponse {
        .error(
            FlotillaError(.forbidden, "client/team may not administer all clusters: for all clusters it has observe"))
    }

    @Test func `a restore requires the admin permission for all clusters`() throws {
        let request = ArchiveRequest.RestoreServer(
            cluster: orders, name: try ClusterName("mine"), uid: Self.uid, machine: "counter",
            machineConfiguration: ByteBuffer(), timeoutMilliseconds: 1_000)
        let asked = client.ask(.archive(.restoreServer(request)))
        #expect(client.response(asked) == refusal)
        #expect(fleet.server("mine", on: 4) == nil)
    }

    @Test func `starting a single member requires the admin permission for all clusters`() throws {
        let others = try #require(fleet.server("orders", on: 1)).core.configuration.members
        var members = others.map { ClientRequest.StartServer.Member(node: $0.id.node, uid: $0.uid) }
        members.append(ClientRequest.StartServer.Member(node: fleet[4].name, uid: Self.uid))
        let request = ClientRequest.StartServer(
            cluster: orders, name: try ClusterName("mine"), machine: "counter", machineConfiguration: ByteBuffer(),
            members: members, timeoutMilliseconds: 1_000)
        let asked = client.ask(.startServer(request))
        #expect(client.response(asked) == refusal)
        #expect(fleet.server("mine", on: 4) == nil)
    }

    @Test func `a new cluster that requests another cluster's ID cannot remove that cluster's members`() throws {
        _ = try client.start("mine", machine: "counter", on: ["n4"], id: orders)
        let mine = try #require(fleet.server("mine", on: 4))
        // Lengthen the new cluster's log, because a member accepts its removal only from a sender with a longer log.
        for _ in 0..<20 { _ = client.add(1, to: mine.uid) }
        for number in 1...3 {
            let change = MemberChange.add(on: fleet[number].name, .nonVoter)
            client.ask(.changeMembers(mine.uid, change, waits: true, timeoutMilliseconds: 2_000))
            fleet.run(milliseconds: 1_000)
        }
        try expectOrdersUnharmed()
    }
}
