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
        let peers = nodes.map { NodeOverview.Peer(name: $0.name, address: $0.address, isUp: true, values: []) }
        for node in nodes {
            let own = Hello.Node(id: node.id, name: node.name, incarnation: Incarnation(1), address: node.address)
            node.follow { received in
                guard case .request(let request) = received else { return [] }
                if let response = answer(request) { return [.respond(response)] }
                switch request {
                case .fleet(.listServers): return [.respond(.fleet(.servers(ServerPage(servers: []))))]
                case .overview:
                    return [
                        .respond(
                            .nodeOverview(
                                NodeOverview(node: own, values: [], peers: peers, servers: [], release: .current)))
                    ]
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
            report: { _ in })
        let result: Result<Restoration.Outcome, any Error>
        do { result = .success(try await restoration.run(on: nodes.map(\.name))) } catch { result = .failure(error) }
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
            case .archive(.decideRestore): return refusal
            default: break
            }
            return nil
        }
        let failure = #expect(throws: RestoreFailure.self) { try result.get() }
        #expect((failure?.cause as? FlotillaError)?.code == .refused)
        #expect(files.load(ordering: .relaxed) == 2)
    }

    @Test func `a restore that fails during the upload reports that nothing remains`() async throws {
        let result = try await restore { if case .archive(.restoreEntries) = $0 { refusal } else { nil } }
        let failure = try #require(#expect(throws: RestoreFailure.self) { try result.get() })
        #expect("\(failure)".contains("the node says no. Nothing is left of the restore"))
    }

    @Test func `a restore that can't delete its staged member leaves that to the node`() async throws {
        let hasFailed = Atomic(false)
        let result = try await restore { request in
            if case .archive(.restoreEntries) = request { hasFailed.store(true, ordering: .relaxed) }
            return hasFailed.load(ordering: .relaxed) ? refusal : nil
        }
        let failure = #expect(throws: RestoreFailure.self) { try result.get() }
        #expect(failure?.advice.contains("Node n1 deletes what it has received") == true)
    }

    @Test func `a decision is repeated while its outcome is unknown, and the staged member is then kept`() async throws
    {
        let decisions = Atomic(0)
        let deletions = Atomic(0)
        let result = try await restore { request in
            if case .fleet(.controlServer) = request { deletions.add(1, ordering: .relaxed) }
            guard case .archive(.decideRestore) = request else { return nil }
            return decisions.add(1, ordering: .relaxed).oldValue == 0
                ? .error(FlotillaError(.timeout, "it waits")) : refusal
        }
        let failure = #expect(throws: RestoreFailure.self) { try result.get() }
        #expect(failure?.advice.contains("Node n1 finishes or cancels this restore by itself") == true)
        #expect(decisions.load(ordering: .relaxed) == 2)
        #expect(deletions.load(ordering: .relaxed) == 0)
    }

    @Test func `a failed restore exits with the status of its cause`() {
        #expect(RestoreFailure(cause: FlotillaError(.unreachable, "gone"), advice: "").controlFailure.exitCode == 4)
    }
}
