import FlotillaWire

/// The nodes that are up and could host a new member of a cluster. `MemberReplacementPlanner` chooses among these nodes.
struct PlacementTargets {
    /// The maximum number of rejecting nodes that `refusals` lists.
    private static let reasonsMax = 3

    private let cluster: MemberReplacementPlanner.Cluster
    private let companions: [NodeName]
    private let zones: [NodeName: String]
    private var nodes: [NodeID: MemberReplacementPlanner.Node]

    /// Collects the nodes that are up, are not being removed from the fleet, and have no member of the cluster.
    ///
    /// - Parameter companions: The nodes of the members with which the new member should not share a zone.
    init(
        for cluster: MemberReplacementPlanner.Cluster, apartFrom companions: [NodeName],
        among all: [NodeID: MemberReplacementPlanner.Node]
    ) {
        self.cluster = cluster
        self.companions = companions
        let members = cluster.configuration.members
        let taken = Set(members.map(\.id.node))
        nodes = all.filter { $0.value.health > .down && !$0.value.isRetired && !taken.contains($0.value.name) }
        let known = nodes.values + members.compactMap { all[$0.nodeID] }
        zones = Dictionary(known.map { ($0.name, $0.zone) }, uniquingKeysWith: min)
    }

    /// Returns how many of `companions`, the nodes of the cluster's other members, are in the same zone as `node`.
    func neighbours(of node: NodeName) -> Int {
        Placement(on: [], zones: zones).neighbours(of: node, among: companions)
    }

    /// Returns only the target nodes whose zones contain at least `gain` fewer of the cluster's other members than the
    /// zone of `member`.
    func gaining(_ gain: Int, over member: Member) -> PlacementTargets {
        var rest = self
        let limit = neighbours(of: member.id.node) - gain
        rest.nodes = nodes.filter { neighbours(of: $0.value.name) <= limit }
        return rest
    }

    /// Returns the best eligible node whose health is at least `health`.
    func best(_ health: DeadNodeDetector.Health, mayUseReserve: Bool = true) -> NodeName? {
        let eligible = nodes.filter { id, node in
            node.takesMembers && node.health >= health && cluster.avoided[id] == nil
                && cluster.verdicts[id]?.obstacle == nil
        }
        let tight = eligible.filter { cluster.verdicts[$0.key] ?? .fits != .fits }.map(\.value.name)
        var placement = Placement(on: eligible.map(\.value.name), tight: Set(tight), zones: zones)
            .without(mayUseReserve ? [] : tight)
        return placement.place(cluster.name, besides: companions)
    }

    /// The best stable node for replacing a failed member.
    ///
    /// The value is `nil` if that node would have to use its reserved capacity, while a node with enough unreserved
    /// capacity and an equally good zone is up but not yet stable.
    var bestForRepair: NodeName? {
        guard let stable = best(.stable) else { return nil }
        guard stable != best(.stable, mayUseReserve: false), let coming = best(.up, mayUseReserve: false) else {
            return stable
        }
        return neighbours(of: coming) <= neighbours(of: stable) ? nil : stable
    }

    /// A message that lists why target nodes cannot host the member without using their reserved capacity, or `nil` if
    /// no node has such a reason.
    var refusals: String? {
        let refusing = nodes.filter { cluster.verdicts[$0.key] ?? .fits != .fits || cluster.avoided[$0.key] != nil }
        let shown = refusing.sorted { ($0.value.name, $0.key) < ($1.value.name, $1.key) }.prefix(Self.reasonsMax)
        let reasons = shown.compactMap { id, node in
            switch cluster.verdicts[id] ?? .fits {
            case .refused(let obstacle): obstacle.reason(on: node.name)
            case .usesReserve(let resource):
                cluster.avoided[id] ?? Eligibility.Obstacle.lacks(resource).reason(on: node.name)
            case .fits: cluster.avoided[id]
            }
        }
        let rest = refusing.count > shown.count ? " (and \(refusing.count - shown.count) more)" : ""
        return reasons.isEmpty ? nil : reasons.joined(separator: "; ") + rest
    }
}
