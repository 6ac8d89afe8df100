import FlotillaMachine
import FlotillaWire
import NIOCore
import Synchronization

/// A fake cluster that test nodes pretend to host. Provides the cluster's ID and members, and builds the response
/// frames.
package struct TestCluster: Sendable {
    package var id = ClusterID(high: 3, low: 3)
    package var name: ClusterName
    package var machine: String
    package var nodes: [TestNode]

    /// Creates a cluster with a member on each of the given nodes.
    package init(_ name: String = "kv", machine: String = "kv", on nodes: [TestNode]) throws {
        self.name = try ClusterName(name)
        self.machine = machine
        self.nodes = nodes
    }

    /// Returns the ID of a node's member. The ID depends only on the cluster's name and the node's port, so a recreated
    /// cluster has the same member IDs.
    package func uid(_ node: TestNode) -> ServerUID {
        let name = name.description.utf8.reduce(5) { $0 &* 31 &+ UInt64($1) }
        return ServerUID(high: name, low: UInt64(node.address.port))
    }

    /// The name of a node's member.
    package func server(_ node: TestNode) -> ServerID { ServerID(cluster: name, node: node.name) }

    /// The cluster's configuration, with one member for each node.
    package var configuration: ClusterConfiguration {
        ClusterConfiguration(
            members: nodes.map { node in
                Member(
                    id: server(node), uid: uid(node), nodeID: NodeID(high: 7, low: UInt64(node.address.port)),
                    address: node.address)
            })
    }

    /// Returns the response of `node` to a `locate` request.
    package func located(at node: TestNode, leader: TestNode?, term: Term = 1) -> ClientResponse {
        .located(
            Located(
                cluster: id, machine: machine, local: uid(node), leader: leader.map(uid), term: term,
                configuration: configuration))
    }

    /// Returns a node's description of its member, which leads the cluster.
    package func summary(at node: TestNode) -> ServerSummary {
        var summary = ServerSummary(
            name: name, node: node.name, cluster: id, uid: uid(node), machine: machine, state: .leading,
            configuration: configuration)
        summary.leader = server(node)
        return summary
    }

    /// Returns the response of the leader's node to a request about the fleet, which consists of the cluster's nodes.
    package func answer(to request: FleetRequest, at node: TestNode) -> ClientResponse {
        switch request {
        case .findCluster(name, _): return .fleet(.search(ClusterSearch(holder: summary(at: node))))
        case .findCluster(_, let size):
            let proposal = nodes.prefix(Int(size)).map(\.name)
            return .fleet(.search(ClusterSearch(proposal: proposal, upCount: proposal.count)))
        case .listServers, .inspectCluster(name, _): return .fleet(.servers(ServerPage(servers: [summary(at: node)])))
        case .inspectCluster: return .fleet(.servers(ServerPage(servers: [])))
        case .readRoster, .markNode, .approveFormatLevel:
            return .fleet(.roster(Roster(nodes.map { Roster.Node(id: $0.id, name: $0.name, address: $0.address) })))
        case .listChanges: return .fleet(.changes(ChangeList(number: 0, clusters: nil)))
        case .drainNode, .controlServer: return .done
        }
    }

    /// Returns a reaction that sends a `results` or `answers` frame with the given replies.
    package func results(
        _ items: [(correlation: UInt64, index: LogIndex, reply: ByteBuffer)], from node: TestNode, term: Term = 1,
        as type: FrameType = .results
    ) -> Reaction {
        var buffer = ByteBuffer()
        buffer.writeFrame(type) { buffer in
            let start = buffer.writerIndex
            ResultBatch.begin(server: uid(node), term: term, into: &buffer)
            for item in items {
                buffer.writeLittle(item.correlation)
                buffer.writeLittle(item.index.rawValue)
                buffer.writeBlock(item.reply)
            }
            ResultBatch.setCount(items.count, from: start, in: &buffer)
        }
        return .bytes(buffer)
    }

    /// Returns a script that makes a node act as the cluster's leader. The default is the first node.
    package func leads(
        _ machine: some StateMachine, on node: TestNode? = nil, version: MachineVersion = 0
    ) -> TestNode.Script {
        let leader = TestLeader(machine, of: self, on: node ?? nodes[0], version: version)
        return { leader.react(to: $0) }
    }

    /// Returns a reaction that rejects the given commands or queries with an error code.
    package func rejections(
        _ items: [Received.Item], _ code: FlotillaError.Code, from node: TestNode, leader: TestNode? = nil
    ) -> Reaction {
        var buffer = ByteBuffer()
        buffer.writeFrame(.rejections) { buffer in
            let error = FlotillaError(code, "the script says so", leader: leader.map(server))
            Rejections(server: uid(node), error: error, correlations: items.map(\.correlation)).encode(into: &buffer)
        }
        return .bytes(buffer)
    }
}

/// A fake leader that applies each command to a state machine immediately, as if the command were committed on arrival.
/// Sessions open immediately and never expire.
package final class TestLeader<Machine: StateMachine>: Sendable {
    private struct State: Sendable {
        var machine: Machine
        var sessions = SessionTable()
        /// The payloads of the applied commands. The first element has log index 1.
        var log: [ByteBuffer] = []
        var index: LogIndex { LogIndex(UInt64(log.count)) }

        func answer(_ query: Machine.Query) -> Machine.Answer? {
            switch machine.lookUp(query, at: QueryContext(index: index, term: 1, machineVersion: 0)) {
            case .answer(let answer): answer
            case .read(let indexes, let then):
                then(ReadEntries(of: indexes, payloads: indexes.map { log[Int($0.rawValue) - 1] }))
            }
        }
    }

    private let state: Mutex<State>
    private let cluster: TestCluster
    private let node: TestNode
    private let version: MachineVersion

    /// Creates a leader of `cluster` on `node`, with `machine` as its initial state.
    package init(_ machine: Machine, of cluster: TestCluster, on node: TestNode, version: MachineVersion = 0) {
        self.version = version
        state = Mutex(State(machine: machine))
        self.cluster = cluster
        self.node = node
    }

    /// The log index of the last applied command.
    package var lastIndex: LogIndex { state.withLock { $0.index } }

    /// Returns the leader's reactions to a frame from a client.
    package func react(to received: Received) -> [Reaction] {
        switch received {
        case .hello: []
        case .commands(_, let items): [cluster.results(items.map(apply), from: node)]
        case .queries(_, _, let items): [cluster.results(items.map(answer), from: node, as: .answers)]
        case .request(let request): react(to: request)
        }
    }

    /// Applies a command.
    package func apply(_ item: Received.Item) -> (correlation: UInt64, index: LogIndex, reply: ByteBuffer) {
        state.withLock { state in
            // Register an unknown session, assuming that a previous leader opened it.
            if let place = item.session, !state.sessions.contains(place.id) { state.sessions.register(place.id) }
            if let place = item.session, case .repeated(let reply, let index) = state.sessions.admit(place) {
                return (item.correlation, index, reply)
            }
            state.log.append(item.payload)
            var reply = ByteBuffer()
            var reader = WireReader(item.payload)
            var effects = Effects()
            let context = ApplyContext(
                index: state.index, term: 1, time: LeaderTime(nanosecondsSince1970: 0), machineVersion: version,
                session: item.session.map { SessionID($0.id) })
            if let command = try? Machine.Command(from: &reader) {
                (try? state.machine.apply(command, at: context, effects: &effects))?.encode(into: &reply)
            }
            if let place = item.session {
                state.sessions.keep(place, at: state.index) { $0.writeImmutableBuffer(reply) }
            }
            return (item.correlation, state.index, reply)
        }
    }

    private func answer(_ item: Received.Item) -> (correlation: UInt64, index: LogIndex, reply: ByteBuffer) {
        state.withLock { state in
            var reply = ByteBuffer()
            var reader = WireReader(item.body)
            if let query = try? Machine.Query(from: &reader) {
                state.answer(query)?.encode(into: &reply)
            }
            return (item.correlation, state.index, reply)
        }
    }

    private func beginSession() -> UInt64 {
        state.withLock { state in
            let id = UInt64(state.sessions.count) + 1
            state.sessions.register(id)
            return id
        }
    }

    private func react(to request: ClientRequest) -> [Reaction] {
        switch request {
        case .locate(cluster.name, _, _): [.respond(cluster.located(at: node, leader: node))]
        case .locate(let name, _, _): [.respond(.error(FlotillaError(.unknownCluster, "no cluster \(name) here")))]
        case .members:
            [
                .respond(
                    .memberList(
                        MemberList(
                            leader: cluster.server(node), term: 1, configuration: cluster.configuration,
                            matched: cluster.nodes.map { _ in lastIndex },
                            next: cluster.nodes.map { _ in lastIndex.next }, initial: cluster.nodes.map(cluster.server),
                            isUp: cluster.nodes.map { _ in true })
                    ))
            ]
        case .listClusters:
            [
                .respond(
                    .clusters(
                        ClusterPage(
                            clusters: [
                                ClusterPage.Cluster(
                                    id: cluster.id, name: cluster.name, machine: cluster.machine,
                                    leader: cluster.server(node), members: cluster.nodes.map(cluster.server))
                            ], more: false)))
            ]
        case .listNodes:
            [
                .respond(
                    .nodes(
                        NodePage(
                            nodes: cluster.nodes.map { NodePage.Node(name: $0.name, address: $0.address) }, more: false)
                    ))
            ]
        case .startCluster(let request):
            [
                .respond(
                    .clusterStarted(
                        ClusterStarted(
                            cluster: request.cluster, leader: ServerID(cluster: request.name, node: request.nodes[0]),
                            started: request.nodes.map { ServerID(cluster: request.name, node: $0) }, notStarted: [])))
            ]
        case .listVersions:
            [
                .respond(
                    .versions(
                        NodeVersions(
                            release: .current, isManual: true,
                            machines: [
                                NodeVersions.Machine(name: cluster.machine, lowest: 0, highest: 0, approved: 0)
                            ])))
            ]
        case .archive: [.respond(.error(FlotillaError(.unsupported, "this node archives nothing")))]
        case .fleet(let request): [.respond(cluster.answer(to: request, at: node))]
        case .overview:
            [
                .respond(
                    .nodeOverview(
                        NodeOverview(
                            node: Hello.Node(
                                id: NodeID(high: 7, low: 1), name: node.name, incarnation: Incarnation(1),
                                address: node.address),
                            values: [NamedValue("wal_syncs_total", 4)], peers: [], servers: [])))
            ]
        case .changeMembers:
            [
                .respond(
                    .memberChanged(
                        MemberChanged(
                            member: cluster.uid(node), index: 9, term: 2, leader: cluster.server(node))))
            ]
        case .openSession: [.respond(.sessionOpened(SessionOpened(id: beginSession(), leaseMilliseconds: 60_000)))]
        case .openSessionWithLease(_, _, _, let lease):
            [.respond(.sessionOpened(SessionOpened(id: beginSession(), leaseMilliseconds: lease)))]
        case .readEntry: [.respond(.entryRead(nil))]
        case .auxCommand(_, let command, .ask), .auxCommand(_, let command, .askConsistently):
            [.respond(.auxReply(command))]
        case .transferLeadership, .triggerElection, .takeSnapshot, .keepSessions, .endSessions, .auxCommand,
            .deleteCluster, .controlServer, .meetNode, .forgetNode, .rebuildNode, .approveVersions, .awaitApplied,
            .startServer:
            [.respond(.done)]
        }
    }
}
