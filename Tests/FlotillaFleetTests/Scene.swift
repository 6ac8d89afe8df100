import FlotillaConsensus
import FlotillaFleet
import FlotillaWire

func at(_ seconds: Int) -> Instant { Instant(nanoseconds: 0) + .seconds(seconds) }

/// A model of a fleet and one cluster, to which tests apply the planner's steps.
struct Scene {
    var nodes: [NodeID: MemberReplacementPlanner.Node] = [:]
    var cluster: MemberReplacementPlanner.Cluster

    init(zones: String, on places: [Int], wanted: Int = 3, name: String = "c") throws {
        cluster = MemberReplacementPlanner.Cluster(
            name: try ClusterName(name), configuration: ClusterConfiguration(members: []), leader: .none)
        for (number, zone) in zones.enumerated() {
            nodes[Self.id(number)] = MemberReplacementPlanner.Node(
                name: try NodeName("n\(number)"), zone: "\(zone)", health: .stable)
        }
        for place in places { apply(.add(try NodeName("n\(place)"))) }
        cluster.configuration.intent = Intent(voters: wanted, isManaged: true)
    }

    static func id(_ number: Int) -> NodeID { NodeID(high: 1, low: UInt64(number)) }

    /// The dead nodes, which every node that is up reports as unreachable.
    private(set) var dead: [NodeID] = []

    mutating func kill(_ numbers: Int...) {
        dead += numbers.map(Self.id)
        for id in dead { nodes[id]?.health = .down }
    }

    var planner: MemberReplacementPlanner {
        var watch = DeadNodeDetector(stableAfter: .zero, deadAfter: .zero)
        var report = NodeReport()
        report.silent = watch.longSilent(among: dead, at: at(0))
        for (id, node) in nodes where node.health > .down {
            watch.cameUp(id, at: at(0))
            watch.record(report, from: id, at: at(0))
        }
        return MemberReplacementPlanner(nodes, deaths: watch.deaths(at: at(0)))
    }

    /// The node on which the planner's next step places a new member, or `nil` if there is no such step.
    var target: String? {
        switch decision {
        case .take(.add(let node), _), .take(.move(_, let node), _): node.description
        default: nil
        }
    }

    var decision: MemberReplacementPlanner.Decision { planner.decide(for: cluster) }
    var hosts: [MemberReplacementPlanner.Node] { cluster.configuration.voters.compactMap { nodes[$0.nodeID] } }
    var crowding: Int { Dictionary(grouping: hosts, by: \.zone).values.reduce(0) { $0 + $1.count * $1.count } }
    var distance: (Int, Int, Int) {
        (
            cluster.configuration.voters.count { dead.contains($0.nodeID) },
            abs(hosts.count - cluster.configuration.wantedVoters), crowding
        )
    }

    mutating func apply(_ step: MemberReplacementPlanner.Step) {
        switch step {
        case .add(let name):
            let id = nodes.first { $0.value.name == name }?.key ?? .none
            cluster.configuration.members.append(
                Member(
                    id: ServerID(cluster: cluster.name, node: name), uid: ServerUID(high: 1, low: id.low), nodeID: id,
                    address: NodeAddress(host: "h", port: 1)))
        case .remove(let member): cluster.configuration = cluster.configuration.removing(member.uid)
        case .replace(let member, let disk):
            let place = cluster.configuration.members.firstIndex(of: member) ?? 0
            cluster.configuration.members[place] = Member(
                id: member.id, uid: ServerUID(high: 2, low: member.uid.low), nodeID: disk, address: member.address)
        case .move(let member, let name):
            for part in [MemberReplacementPlanner.Step.add(name), .remove(member)] { apply(part) }
        }
    }
}
