import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

extension KernelFleet {
    /// A request that has been sent and whose response may not have arrived yet.
    struct Pending {
        let client: TestClient
        let correlation: UInt64

        var response: ClientResponse? { client.response(correlation) }
    }

    /// Connects a new client to the node `number`, and sends `request` without waiting for the response.
    @discardableResult
    func send(_ request: ClientRequest, to number: Int) -> Pending {
        let client = client(of: self[number])
        return Pending(client: client, correlation: client.ask(request))
    }

    /// Runs the fleet until the response to `pending` arrives, and returns `nil` after a timeout.
    func answer(to pending: Pending) -> ClientResponse? {
        _ = run { pending.response != nil }
        return pending.response
    }

    /// Sends a request to a node, and waits for the answer.
    @discardableResult
    func ask(_ request: ClientRequest, at number: Int) -> ClientResponse? { answer(to: send(request, to: number)) }

    // MARK: Names

    /// Asks the first node in `numbers` to start a counter cluster named `c` on all of those nodes, without waiting for
    /// the response.
    func beginStart(id: UInt64, on numbers: [Int], _ mode: ClientRequest.StartCluster.Mode?) throws -> Pending {
        var request = ClientRequest.StartCluster(
            cluster: ClusterID(high: 1, low: id), name: try ClusterName("c"), machine: "counter",
            machineConfiguration: ByteBuffer(), nodes: numbers.map { self[$0].name }, timeoutMilliseconds: 5_000)
        request.mode = mode
        return send(.startCluster(request), to: numbers[0])
    }

    /// Asks the first node in `numbers` to start a counter cluster named `c` on all of those nodes, and returns the
    /// response.
    func tryStart(id: UInt64, on numbers: [Int], _ mode: ClientRequest.StartCluster.Mode?) throws -> ClientResponse? {
        answer(to: try beginStart(id: id, on: numbers, mode))
    }

    /// Starts a second cluster with an existing name, by partitioning its nodes from all other nodes during the start.
    func startDuplicate(_ name: String, on numbers: [Int]) throws {
        let others = nodes.indices.map { $0 + 1 }.filter { !numbers.contains($0) }
        for number in numbers { for other in others { cut(self[number], self[other]) } }
        try start(name, on: numbers)
        for number in numbers { for other in others { heal(self[number], self[other]) } }
    }

    /// The numbers of the nodes that have a running member of the cluster `c`.
    var hosts: [Int] { nodes.indices.map { $0 + 1 }.filter { self[$0].isRunning && server("c", on: $0) != nil } }

    // MARK: Members

    /// Waits until the cluster `c` has a leader that accepts commands, and returns the leader and its node's number.
    func servingLeader() throws -> (server: HostedServer, node: Int) {
        try #require(waitForLeader())
        let number = try #require(leader(of: "c"))
        return (try #require(server("c", on: number)), number)
    }

    /// Asks the leader of the cluster `c` for a membership change, and waits until the change is committed.
    @discardableResult
    func changeMembers(_ change: MemberChange) throws -> ClientResponse? {
        let (server, number) = try servingLeader()
        return ask(.changeMembers(server.uid, change, waits: true, timeoutMilliseconds: 5_000), at: number)
    }

    /// Returns whether the cluster `c` has a leader and members on exactly the given nodes, all of which are voters and
    /// have applied the whole log.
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

    /// Makes the member of the cluster `c` on the node `number` find that its snapshot is corrupted, as it would at
    /// startup.
    @discardableResult
    func corruptSnapshot(on number: Int) throws -> HostedServer {
        let (node, server) = (self[number], try #require(self.server("c", on: number)))
        server.restore.markMachineMissing(afterInstallation: false)
        node.kernel.engine.restoreMachine(of: server, from: Samples.snapshot(of: server.uid, 1), nil)
        settle()
        let job = try #require(node.jobs.last { if case .restore = $0.work { true } else { false } })
        let error = StorageError(.corrupt, "a block of it is damaged")
        node.kernel.engine.jobEnded(StorageOutcome(number: job.number, server: server.uid, result: .failure(error)))
        return server
    }

    // MARK: Nodes

    /// Kills the node `number` if it is running, and restarts the node with the settings that `change` produces.
    func restart(_ number: Int, changing change: (inout KernelConfiguration) -> Void = { _ in }) throws {
        let common = configuration
        defer { configuration = common }
        change(&configuration)
        if self[number].isRunning { kill(self[number]) }
        try restart(self[number])
    }

    /// Starts an additional node with an empty data directory. The node may have the same name as an existing node.
    ///
    /// - Parameter peers: The names and ports in the node's `peers` setting.
    /// - Returns: The node's number, which is also its port.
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

    /// Returns whether the node `number` considers the node `other` to be up.
    func sees(_ number: Int, _ other: Int) -> Bool { self[number].kernel.peersByID[self[other].id]?.isUp == true }

    /// Returns the set of statuses that the rosters of the running nodes record for the node `id`.
    func marks(of id: NodeID) -> Set<NodeMark?> { Set(nodes.filter(\.isRunning).map { $0.kernel.roster[id]?.mark }) }

    /// Asks the node `number` to set the status of the node `other` in the roster.
    @discardableResult
    func mark(_ other: Int, _ mark: NodeMark, at number: Int) -> ClientResponse? {
        ask(.fleet(.markNode(self[other].id, mark, count: 0)), at: number)
    }

    /// Asks the node `number` to remove the node `other` from the fleet, as `node forget` does.
    func forget(_ other: Int, at number: Int) -> ClientResponse? {
        ask(.forgetNode(self[other].name, [self[other].id], isDryRun: false, timeoutMilliseconds: 5_000), at: number)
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
