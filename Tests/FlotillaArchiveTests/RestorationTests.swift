import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaTestNode
import FlotillaWire
import Synchronization
import TestSupport
import Testing

@testable import FlotillaArchive

/// Tests restores during which a node fails or rejects a request.
@Suite(.timeLimit(.minutes(1)), .realTime) struct RestorationTests {
    /// Restores a snapshot and some entries onto two scripted nodes. The nodes respond like real nodes, unless `answer`
    /// returns a different response.
    private func restore(
        _ answer: @escaping @Sendable (ClientRequest) -> ClientResponse?
    ) async throws -> Result<Restoration.Outcome, any Error> {
        let shelf = try Shelf()
        try shelf.add(10)
        try shelf.addLog(11...12)
        let nodes = [try await TestNode.start("n1"), try await TestNode.start("n2")]
        let cluster = try TestCluster("back", on: [nodes[0]])
        let leads = cluster.leads(KeyValue())
        let peer = NodeOverview.Peer(name: nodes[1].name, address: nodes[1].address, isUp: true, values: [])
        for node in nodes {
            let own = Hello.Node(id: node.id, name: node.name, incarnation: Incarnation(1), address: node.address)
            node.follow { received in
                guard case .request(let request) = received else { return [] }
                if let response = answer(request) { return [.respond(response)] }
                switch request {
                case .fleet(.listServers): return [.respond(.fleet(.servers(ServerPage(servers: []))))]
                case .overview:
                    return [.respond(.nodeOverview(NodeOverview(node: own, values: [], peers: [peer], servers: [])))]
                case .archive(.restorePart(_, _, .file, _)):
                    return [.respond(.archive(.restored(next: .entries(after: .zero))))]
                case .archive(.restorePart): return [.respond(.archive(.restored(next: nil)))]
                case .archive: return [.respond(.done)]
                default: return leads(received)
                }
            }
        }
        let client = try await FlotillaClient.connect(to: nodes.map(\.address))
        let plan = try RestorePlan(shelf.database, snapshot: nil, of: "kv", to: .latest)
        let restoration = Restoration(
            client: client, source: ArchivedSource(database: shelf.database, plan: plan), name: cluster.name,
            nodes: nodes.map(\.name), report: { _ in })
        let result: Result<Restoration.Outcome, any Error>
        do { result = .success(try await restoration.run()) } catch { result = .failure(error) }
        await client.shutdown()
        for node in nodes { await node.stop() }
        return result
    }

    private let refusal = ClientResponse.error(FlotillaError(.refused, "the node says no"))

    @Test func `a partial snapshot that the node has discarded is sent again`() async throws {
        let files = Atomic(0)
        let result = try await restore { request in
            switch request {
            case .archive(.restorePart(_, _, .file, _)): files.add(1, ordering: .relaxed)
            case .archive(.restorePart) where files.load(ordering: .relaxed) == 1:
                return .archive(.restored(next: .file(offset: 0)))
            case .changeMembers: return refusal
            default: break
            }
            return nil
        }
        let failure = #expect(throws: RestoreFailure.self) { try result.get() }
        #expect(failure?.advice.contains("It has all data") == true)
        #expect(files.load(ordering: .relaxed) == 2)
    }

    @Test func `a restore that fails before the first member is complete reports that nothing remains`() async throws {
        let result = try await restore { if case .archive(.restoreEntries) = $0 { refusal } else { nil } }
        let failure = try #require(#expect(throws: RestoreFailure.self) { try result.get() })
        #expect("\(failure)".contains("the node says no. Nothing is left of the restore"))
    }

    @Test func `a restore that can't delete its first member prints the command to delete it`() async throws {
        let hasFailed = Atomic(false)
        let result = try await restore { request in
            if case .archive(.restoreEntries) = request { hasFailed.store(true, ordering: .relaxed) }
            return hasFailed.load(ordering: .relaxed) ? refusal : nil
        }
        let failure = #expect(throws: RestoreFailure.self) { try result.get() }
        #expect(failure?.advice.contains("run `flotilla server delete back@n1`, and restore again") == true)
    }

    @Test func `a restore that can't add a member keeps the cluster and prints the next command`() async throws {
        let result = try await restore { if case .changeMembers = $0 { refusal } else { nil } }
        let failure = try #require(#expect(throws: RestoreFailure.self) { try result.get() })
        #expect(
            failure.advice.contains("restored cluster back was kept")
                && failure.advice.contains("`flotilla member add back@n2`"))
    }

    @Test func `a restore waits for the memory that a replaced cluster frees`() async throws {
        let attempts = Atomic(0)
        let shortage = FlotillaError(.refused, "node n2 has too little memory for the member (memory-max-bytes)")
        _ = try await restore { request in
            guard case .changeMembers = request else { return nil }
            return attempts.add(1, ordering: .relaxed).oldValue == 0 ? .error(shortage) : refusal
        }
        #expect(attempts.load(ordering: .relaxed) == 2)
    }

    @Test func `a first member that another restore has completed is not deleted`() async throws {
        let node = try await TestNode.start("n1")
        let cluster = try TestCluster("back", on: [node])
        func server(_ role: MemberRole) -> ServerSummary {
            let member = Member(
                id: cluster.server(node), uid: cluster.uid(node), nodeID: node.id, address: node.address, role: role)
            return ServerSummary(
                name: cluster.name, node: node.name, cluster: cluster.id, uid: member.uid, machine: "kv",
                state: .running, configuration: ClusterConfiguration(members: [member]))
        }
        let (leads, page) = (cluster.leads(KeyValue()), ServerPage(servers: [server(.voter)]))
        node.follow { received in
            switch received {
            case .request(.fleet(.inspectCluster)): [.respond(.fleet(.servers(page)))]
            case .request(.fleet(.controlServer)), .request(.controlServer): [.respond(.done)]
            default: leads(received)
            }
        }
        let client = try await FlotillaClient.connect(to: [node.address])
        let error = await #expect(throws: FlotillaError.self) {
            try await Replacement.delete(unfinished: server(.nonVoter), client: client, report: { _ in })
        }
        #expect(error?.message == "another restore has finished back@n1 meanwhile")
        await client.shutdown()
        await node.stop()
    }

    @Test func `a failed restore exits with the status of its cause`() {
        #expect(RestoreFailure(cause: FlotillaError(.unreachable, "gone"), advice: "").controlFailure.exitCode == 4)
    }
}
