import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests `node forget`, with which an operator removes a node from the fleet permanently.
@Suite struct ForgottenNodeTests {
    private let fleet: KernelFleet

    init() throws {
        fleet = try KernelFleet(4)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2, 3])
    }

    private func ask(
        _ number: Int, _ node: Int, _ nodes: [NodeID] = [], isDryRun: Bool = false
    ) throws -> ClientResponse? {
        let client = fleet.client(of: fleet[number])
        let request = ClientRequest.forgetNode(fleet[node].name, nodes, isDryRun: isDryRun, timeoutMilliseconds: 5_000)
        let correlation = client.ask(request)
        _ = fleet.run(atMost: 1_000) { client.response(correlation) != nil }
        return client.response(correlation)
    }

    private func refusal(_ response: ClientResponse?) -> FlotillaError? {
        if case .error(let error)? = response { error } else { nil }
    }

    private func knows(_ number: Int, _ id: NodeID) -> Bool { fleet[number].kernel.peersByID[id] != nil }

    @Test func `a node that is up or has a member can't be forgotten`() throws {
        #expect(refusal(try ask(1, 4))?.message == "node n4 is up: stop it permanently first")
        #expect(refusal(try ask(1, 4, [fleet[4].id]))?.code == .refused)
        #expect(refusal(try ask(1, 1))?.code == .invalidArgument)
        fleet.kill(fleet[3])
        fleet.run(milliseconds: 3_000)
        #expect(try ask(1, 3) == .identities([fleet[3].id]))
        for isDryRun in [true, false] {
            let error = refusal(try ask(1, 3, [fleet[3].id], isDryRun: isDryRun))
            #expect(error?.code == .refused && error?.message.contains("a member of c:") == true)
        }
        #expect(knows(1, fleet[3].id))
    }

    @Test func `a forgotten node stays forgotten over a restart, and is refused if it returns`() throws {
        let id = fleet[4].id
        fleet.kill(fleet[4])
        fleet.run(milliseconds: 3_000)
        #expect(try ask(1, 4, [id], isDryRun: true) == .done && knows(1, id))
        fleet[1].hasPromptDisk = false
        #expect(try ask(1, 4, [id]) == nil, "it is not durable")
        fleet[1].hasPromptDisk = true
        fleet.sync(fleet[1])
        #expect(try ask(1, 4, [id]) == .done && !knows(1, id))
        fleet.kill(fleet[1])
        try fleet.restart(fleet[1])
        try fleet.restart(fleet[4])
        fleet.run(milliseconds: 5_000)
        #expect((1...3).allSatisfy { !knows($0, id) } && fleet[4].kernel.isForgotten)
        #expect(
            fleet[1].events.contains { event in
                if case .engine(.peerRefused(let reason)) = event {
                    reason.contains("flotilla node forget")
                } else {
                    false
                }
            })
        // With an empty data directory, the node has a new ID and may connect again.
        fleet.kill(fleet[4])
        try fleet.wipe(fleet[4], as: NodeID(high: 9, low: 9))
        #expect(fleet.run { fleet[1].kernel.peersByID[fleet[4].id]?.isUp == true })
    }

    @Test func `the ID of a node's old data directory can be forgotten while the node is up`() throws {
        let old = fleet[4].id
        fleet.kill(fleet[4])
        fleet.run(milliseconds: 1_000)
        try fleet.wipe(fleet[4], as: NodeID(high: 9, low: 9))
        fleet.run(milliseconds: 2_000)
        #expect(try ask(1, 4) == .identities([old]))
        for number in 1...4 { #expect(try ask(number, 4, [old]) == .done) }
        #expect(!knows(1, old) && knows(1, fleet[4].id))
    }

    @Test func `a request to forget a node is rejected by any node that sees the node as up`() throws {
        for number in 1...2 { fleet.cut(fleet[4], fleet[number]) }
        fleet.run(milliseconds: 3_000)
        #expect(try ask(1, 4) == .identities([fleet[4].id]))
        #expect(refusal(try ask(3, 4, [fleet[4].id], isDryRun: true))?.code == .refused)
    }

    /// The member was removed again before it received the log, so it knows only the cluster's initial members.
    @Test func `a member that never joined its cluster does not prevent a node from being forgotten`() throws {
        fleet.run(milliseconds: 500)
        let leader = try #require(fleet.leader(of: "c"))
        let server = try #require(fleet.server("c", on: leader))
        let name = server.creation.clusterName
        let gone = fleet[leader % 3 + 1]
        _ = try fleet[leader].kernel.removeMember(ServerID(cluster: name, node: gone.name), from: name).get()
        fleet.run(milliseconds: 500)
        fleet.kill(gone)
        fleet.run(milliseconds: 3_000)
        let member = Member(
            id: ServerID(cluster: name, node: fleet[4].name), uid: ServerUID(high: 8, low: 8), nodeID: fleet[4].id,
            address: fleet[4].address, role: .promotable(target: .zero))
        let request = fleet[leader].kernel.startRequest(
            for: server.creation, joining: .init(member: member, term: server.core.term))
        _ = try fleet[4].kernel.createServer(request)
        fleet.settle()
        #expect(try ask(4, leader % 3 + 1, [gone.id]) == .done)
        #expect(!knows(4, gone.id))
    }
}
