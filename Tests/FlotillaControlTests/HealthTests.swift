import FlotillaWire
import Testing

@testable import FlotillaControl

@Suite struct HealthTests {
    /// Three voters and a non-voter, which all follow the first voter.
    private var servers: [ServerSummary]

    init() throws {
        let members = try (1...4 as ClosedRange<UInt64>).map {
            Member(
                id: try ServerID("kv@n\($0)"), uid: ServerUID(high: 1, low: $0), nodeID: NodeID(high: 2, low: $0),
                address: NodeAddress(host: "n\($0)", port: 1), role: $0 == 4 ? .nonVoter : .voter)
        }
        servers = try members.map { member in
            var server = ServerSummary(
                name: try ClusterName("kv"), node: member.id.node, cluster: ClusterID(high: 3, low: 1), uid: member.uid,
                machine: "kv", state: member == members[0] ? .leading : .running,
                configuration: ClusterConfiguration(members: members))
            (server.term, server.leader) = (2, members[0].id)
            return server
        }
    }

    @Test func `a leader is healthy only if a majority of the voters confirms it`() {
        #expect(ClusterHealth.leaderProblem(among: [servers[0], servers[1]]) == nil)
        #expect(ClusterHealth.leaderProblem(among: [servers[0], servers[3]]) != nil)
        #expect(ClusterHealth.leaderProblem(among: Array(servers[1...])) != nil)
    }

    @Test func `a voter confirms only the leader that it currently follows`() {
        let changes: [(inout ServerSummary) -> Void] = [
            { $0.term = 3 }, { $0.leader = nil }, { $0.state = .stopped }, { $0.uid = ServerUID(high: 9, low: 9) },
        ]
        for change in changes {
            var voter = servers[1]
            change(&voter)
            let problem = ClusterHealth.leaderProblem(among: [servers[0], voter])
            #expect(problem == "no majority of the voters confirms kv@n1")
        }
    }

    @Test func `a full node is a problem only if the majority needs it`() {
        let full: Set = [servers[2].node]
        #expect(ClusterHealth.writeProblem(among: servers, fullNodes: full) == nil)
        #expect(ClusterHealth.writeProblem(among: [servers[0], servers[2]], fullNodes: full)?.code == .noWriteQuorum)
    }

    @Test mutating func `a halted member is not considered a leader`() {
        servers[0].state = .halted
        #expect(ClusterHealth.leaderProblem(among: servers) == "4 running members responded (1 halted)")
    }

    @Test func `a node that responds but does not list its clusters is a problem`() {
        let member = servers[0].configuration.members[0]
        let node = Hello.Node(
            id: member.nodeID, name: member.id.node, incarnation: Incarnation(1), address: member.address)
        let state = FleetState(nodes: [NodeOverview(node: node, values: [], peers: [], servers: [])], clusters: [])
        #expect(HealthProblem.ofNodes(in: state, listed: [node.name]).isEmpty)
        #expect(HealthProblem.ofNodes(in: state, listed: []).map(\.node) == ["n1"])
    }
}
