import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A scenario in which an operator sends invalid requests.
extension World {
    private typealias Mistake = (request: ClientRequest, error: FlotillaError.Code)

    private static var timeout: UInt32 { 5_000 }

    /// Sends a series of invalid requests. Each must be rejected with the specific error code, and must leave the
    /// cluster unchanged.
    func tryMistakes(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(3))
        let request = startRequest(&random, machine: "list", on: members)
        let cluster = request.cluster
        // Send the start request twice, like a client that retries while its first request is still in progress.
        _ = scenarioClient.ask(.startCluster(request), of: members[0])
        guard start(request, by: scenarioClient, at: members[0]), lead(cluster, members[0]),
            reached("be level: \(state(of: cluster))", advance(for: Self.healLimit) { self.areLevel(cluster) }),
            let leader = servers(of: cluster).first(where: { $0.host == members[0] })?.server
        else { return false }
        let before = leader.core.configuration
        let mistakes = mistakes(starting: request, leader) + mistakes(with: leader)
        for mistake in mistakes { expect(mistake.error, from: mistake.request, at: members[0], scenarioClient) }
        guard case .nodes(let known)? = answer(to: .listNodes(after: nil), of: members[0], by: scenarioClient),
            Set(known.nodes.map(\.name)).intersection(request.nodes + [noNode]) == Set(request.nodes)
        else { return reached("list the nodes that there are, and no other", false) }
        expect(.malformed, for: "a counter's command", in: cluster, scenarioClient) {
            scenarioClient.add(1, to: $0, on: $1)
        }
        guard misuseStoppedServer(of: request, on: members[1], scenarioClient),
            misuseDirectory(of: members[2], &random),
            reached("be level again: \(state(of: cluster))", advance(for: Self.healLimit) { self.areLevel(cluster) })
        else { return false }
        if servers(of: cluster).contains(where: { $0.server.core.configuration != before }) {
            fail(.kernel, "a mistake has changed the members of \(request.name): \(state(of: cluster))")
        }
        return end(cluster, scenarioClient) && isGone(cluster)
    }

    // MARK: Requests

    private var noCluster: ClusterName { try! ClusterName("nowhere") }  // A word is always a valid name.
    private var noNode: NodeName { try! NodeName("nobody") }  // A word is always a valid name.

    private func mistakes(starting request: ClientRequest.StartCluster, _ leader: HostedServer) -> [Mistake] {
        var other = request
        other.cluster = ClusterID(high: request.cluster.low, low: request.cluster.high | 1)
        other.name = noCluster
        var (twice, elsewhere) = (other, other)
        twice.nodes += request.nodes
        elsewhere.nodes.removeFirst()
        let own = ClientRequest.StartServer.Member(node: request.nodes[0], uid: leader.uid)
        let foreign = ClientRequest.StartServer.Member(node: request.nodes[1], uid: leader.uid)
        let restore = ArchiveRequest.RestoreServer(
            cluster: .none, name: noCluster, uid: .none, machine: "kv", machineConfiguration: ByteBuffer(),
            timeoutMilliseconds: Self.timeout)
        return [
            (.startCluster(twice), .invalidArgument), (.startCluster(elsewhere), .unknownMember),
            (startServer(of: other, [own, own]), .invalidArgument), (startServer(of: other, [foreign]), .unknownMember),
            (startServer(of: other, [own]), .alreadyStarted), (.archive(.restoreServer(restore)), .invalidArgument),
        ]
    }

    private func startServer(
        of cluster: ClientRequest.StartCluster, _ members: [ClientRequest.StartServer.Member]
    ) -> ClientRequest {
        .startServer(
            ClientRequest.StartServer(
                cluster: cluster.cluster, name: cluster.name, machine: cluster.machine,
                machineConfiguration: ByteBuffer(), members: members, timeoutMilliseconds: Self.timeout))
    }

    private func mistakes(with server: HostedServer) -> [Mistake] {
        let (uid, timeout) = (server.uid, Self.timeout)
        let snapshot = SnapshotName(index: LogIndex(1), term: Term(1))
        return [
            (.archive(.restorePart(uid, snapshot, .file(offset: 0), .gone)), .clusterExists),
            (.archive(.restoreEntries(uid, ByteBuffer(), timeoutMilliseconds: timeout)), .clusterExists),
            (.auxCommand(uid, ByteBuffer(), .ask), .malformed),
            (.controlServer(noCluster, .stop, timeoutMilliseconds: timeout), .unknownServer),
            (.controlServer(noCluster, .start, timeoutMilliseconds: timeout), .unknownServer),
            (.controlServer(noCluster, .shrink, timeoutMilliseconds: timeout), .unknownCluster),
            (.forgetNode(noNode, [], isDryRun: true, timeoutMilliseconds: timeout), .invalidArgument),
            (.rebuildNode(noNode), .invalidArgument),
        ]
    }

    /// Sends concurrent restart and stop requests to a member, and then sends requests that a stopped member must
    /// reject.
    private func misuseStoppedServer(
        of request: ClientRequest.StartCluster, on host: Int, _ scenarioClient: ScenarioClient
    ) -> Bool {
        guard let server = servers(of: request.cluster).first(where: { $0.host == host })?.server else {
            return reached("have a member on n\(host + 1)", false)
        }
        let asked = [ServerControl.restart, .stop].map { control in
            scenarioClient.ask(.controlServer(request.name, control, timeoutMilliseconds: Self.timeout), of: host)
        }
        let isAnswered = advance(for: Self.healLimit) { asked.allSatisfy { scenarioClient.response($0) != nil } }
        guard reached("restart and stop a server", isAnswered) else { return false }
        if scenarioClient.response(asked[1]) == .done, servers(of: request.cluster).contains(where: { $0.host == host })
        {
            fail(.kernel, "\(server.creation.id) runs, though the last request has stopped it")
        }
        guard done(.stop, on: host, scenarioClient) else { return false }
        let own = ClientRequest.StartServer.Member(node: computers[host].name, uid: server.uid)
        let mistakes: [Mistake] = [
            (.startCluster(request), .clusterExists), (startServer(of: request, [own]), .notNew),
            (.controlServer(request.name, .shrink, timeoutMilliseconds: Self.timeout), .unknownServer),
        ]
        for mistake in mistakes { expect(mistake.error, from: mistake.request, at: host, scenarioClient) }
        return done(.start, on: host, scenarioClient)
    }

    // MARK: Directories

    /// Checks that a data directory cannot be opened by a second node or by `Doctor` while it is in use, nor afterwards
    /// with a different node name or write-ahead log directory.
    private func misuseDirectory(of host: Int, _ random: inout Randomness) -> Bool {
        let computer = computers[host]
        expect(.locked, "a second node", open(computer, as: computer.name))
        expect(.locked, "a doctor", visit(computer))
        computer.kill("killed")
        expect(.wrongNode, "a node of another name", open(computer, as: noNode))
        expect(.wrongNode, "a node with another log", open(computer, as: computer.name, log: "/data/servers"))
        turnOn(host, &random)
        return serve([host])
    }

    private func open(
        _ computer: Computer, as name: NodeName, log: String? = nil
    ) -> Result<NodeID, StorageError>? {
        runTool(on: computer) { (files) async throws(StorageError) in
            try await DataDirectory.open(
                path: "/data", walPath: log, name: name, newNodeID: NodeID(high: 1, low: 1), files: files
            ).nodeID
        }
    }

    private func expect<Value>(_ code: StorageError.Code, _ who: String, _ result: Result<Value, StorageError>?) {
        if case .failure(let error)? = result, error.code == code { return }
        fail(.recovery, "\(who) is not refused a data directory as \(code): \(result.map { "\($0)" } ?? "it hangs")")
    }
}
