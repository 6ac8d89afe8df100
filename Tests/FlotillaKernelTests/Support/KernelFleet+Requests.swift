import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaKernel
@testable import FlotillaStorage

extension KernelFleet {
    /// A request that is under way.
    struct Pending {
        let client: TestClient
        let correlation: UInt64

        var response: ClientResponse? { client.response(correlation) }
    }

    /// Sends a request through a new client of a node.
    @discardableResult
    func send(_ request: ClientRequest, to number: Int) -> Pending {
        let client = client(of: self[number])
        return Pending(client: client, correlation: client.ask(request))
    }

    /// Waits for the answer to a request.
    func answer(to pending: Pending) -> ClientResponse? {
        _ = run { pending.response != nil }
        return pending.response
    }

    /// Sends a request to a node, and waits for the answer.
    @discardableResult
    func ask(_ request: ClientRequest, at number: Int) -> ClientResponse? { answer(to: send(request, to: number)) }

    // MARK: Names

    /// Asks the first of some nodes to start a counter named `c` on all of them.
    func beginStart(id: UInt64, on numbers: [Int], _ mode: ClientRequest.StartCluster.Mode?) throws -> Pending {
        var request = ClientRequest.StartCluster(
            cluster: ClusterID(high: 1, low: id), name: try ClusterName("c"), machine: "counter",
            machineConfiguration: ByteBuffer(), nodes: numbers.map { self[$0].name }, timeoutMilliseconds: 5_000)
        request.mode = mode
        return send(.startCluster(request), to: numbers[0])
    }

    /// The same, and waits for the answer.
    func tryStart(id: UInt64, on numbers: [Int], _ mode: ClientRequest.StartCluster.Mode?) throws -> ClientResponse? {
        answer(to: try beginStart(id: id, on: numbers, mode))
    }

    /// Starts a cluster whose name another one has, while its nodes reach no others.
    func startNamesake(_ name: String, on numbers: [Int]) throws {
        let others = nodes.indices.map { $0 + 1 }.filter { !numbers.contains($0) }
        for number in numbers { for other in others { cut(self[number], self[other]) } }
        try start(name, on: numbers)
        for number in numbers { for other in others { heal(self[number], self[other]) } }
    }

    /// The nodes that have a running server of `c`.
    var hosts: [Int] { nodes.indices.map { $0 + 1 }.filter { self[$0].isRunning && server("c", on: $0) != nil } }

    // MARK: Members

    /// The server that leads `c` and takes commands, and its node.
    func servingLeader() throws -> (server: HostedServer, node: Int) {
        try #require(waitForLeader())
        let number = try #require(leader(of: "c"))
        return (try #require(server("c", on: number)), number)
    }

    /// Has the leader of `c` change its members, and waits until that is committed.
    @discardableResult
    func changeMembers(_ change: MemberChange) throws -> ClientResponse? {
        let (server, number) = try servingLeader()
        return ask(.changeMembers(server.uid, change, waits: true, timeoutMilliseconds: 5_000), at: number)
    }

    /// Whether `c` has a leader and exactly these members, which all vote and apply entries.
    func isWhole(on numbers: [Int]) -> Bool {
        guard let leader = leader(of: "c").flatMap({ server("c", on: $0) }), leader.core.membershipRefusal == nil,
            leader.core.configuration.members.count == numbers.count
        else { return false }
        return numbers.allSatisfy { number in
            guard let server = server("c", on: number) else { return false }
            return leader.core.configuration.isVoter(server.uid) && server.failure == nil
                && server.applied == leader.core.lastIndex
        }
    }

    /// Has the member of `c` on a node find its snapshot damaged, as at a start.
    @discardableResult
    func damageSnapshot(on number: Int) throws -> HostedServer {
        let (node, server) = (self[number], try #require(self.server("c", on: number)))
        server.restore.markMachineMissing(afterInstallation: false)
        node.kernel.restoreMachine(of: server, from: Samples.snapshot(of: server.uid, 1), nil)
        settle()
        let job = try #require(node.jobs.last { if case .restore = $0.work { true } else { false } })
        let error = StorageError(.corrupt, "a block of it is damaged")
        node.kernel.jobEnded(StorageOutcome(number: job.number, server: server.uid, result: .failure(error)))
        return server
    }

    // MARK: Nodes

    /// Kills a node if it runs, and starts it with other settings.
    func restart(_ number: Int, changing change: (inout KernelConfiguration) -> Void = { _ in }) throws {
        let common = configuration
        defer { configuration = common }
        change(&configuration)
        if self[number].isRunning { kill(self[number]) }
        try restart(self[number])
    }

    /// Starts one more node, on an empty disk. Its name may be that of another.
    ///
    /// - Parameter peers: the names and ports that its settings have.
    /// - Returns: its number, which is its port too.
    @discardableResult
    func addNode(_ name: String, peers: KeyValuePairs<String, Int> = [:]) throws -> Int {
        let number = nodes.count + 1
        let node = Hello.Node(
            id: NodeID(high: 7, low: UInt64(number)), name: try NodeName(name), incarnation: Incarnation(1),
            address: NodeAddress(host: "host", port: UInt16(number)))
        peersOfNodes[node.id] = try peers.map { (try NodeName($0), NodeAddress(host: "host", port: UInt16($1))) }
        let kernel = try makeKernel(node, RecoveredNode(nodeID: node.id), number)
        nodes.append(Node(name: node.name, id: node.id, address: node.address, kernel: kernel))
        return number
    }

    /// Whether a node sees another as up.
    func sees(_ number: Int, _ other: Int) -> Bool { self[number].kernel.peersByID[self[other].id]?.isUp == true }

    /// The marks that the running nodes have for an identity.
    func marks(of id: NodeID) -> Set<NodeMark?> { Set(nodes.filter(\.isRunning).map { $0.kernel.roster[id]?.mark }) }

    /// Asks a node to set the mark of another.
    @discardableResult
    func mark(_ other: Int, _ mark: NodeMark, at number: Int) -> ClientResponse? {
        ask(.fleet(.markNode(self[other].id, mark, count: 0)), at: number)
    }

    /// Asks a node to forget another.
    func forget(_ other: Int, at number: Int) -> ClientResponse? {
        ask(.forgetNode(self[other].name, [self[other].id], isTrial: false, timeoutMilliseconds: 5_000), at: number)
    }
}

extension ClientResponse {
    var failure: FlotillaError? { if case .error(let error) = self { error } else { nil } }
    var started: ClusterStarted? { if case .clusterStarted(let started) = self { started } else { nil } }
    var changed: MemberChanged? { if case .memberChanged(let changed) = self { changed } else { nil } }
    var search: ClusterSearch? { if case .fleet(.search(let search)) = self { search } else { nil } }
    var page: ServerPage? { if case .fleet(.servers(let page)) = self { page } else { nil } }
    var roster: Roster? { if case .fleet(.roster(let roster)) = self { roster } else { nil } }
}
