import FlotillaFleet
import FlotillaWire

/// The nodes to which a command may move members. The moves that are already planned count against their capacity.
struct MemberTargets: Sendable {
    /// The nodes that have responded and can accept new members, sorted by name.
    let names: [NodeName]
    /// How many members each node has after the planned moves.
    private(set) var counts: [NodeName: Int]
    private var nodes: [NodeName: Eligibility.Node]
    private let zones: [NodeName: String]
    private let sizes: [ClusterName: MemberSize]

    /// Collects the eligible nodes, their zones and their numbers of members from `state`.
    ///
    /// - Parameter wanted: the nodes that may receive members; `nil` for all.
    init(_ state: FleetState, on wanted: [NodeName]? = nil) {
        let eligible = state.nodes.map(state.facts).filter {
            wanted?.contains($0.name) ?? true && Eligibility(for: .request).verdict(on: $0) == .fits
        }
        nodes = Dictionary(eligible.map { ($0.name, $0) }) { first, _ in first }
        names = nodes.keys.sorted()
        let members = state.clusters.flatMap { $0.members.map(\.node) }
        counts = Dictionary(members.map { ($0, 1) }, uniquingKeysWith: +)
        zones = Set(members + names).reduce(into: [:]) { $0[$1] = state.zone(of: $1) }
        sizes = Dictionary(state.clusters.map { ($0.name, $0.memberSize) }) { first, _ in first }
    }

    func verdict(
        for cluster: ClusterName, on node: NodeName, share: Eligibility.Share = .reserve
    ) -> Eligibility.Verdict? {
        nodes[node].map(Eligibility(for: .request, size: sizes[cluster], share: share).verdict)
    }

    /// Returns how much moving a member improves the spread over zones: the number of `others` in the zone of `from`,
    /// minus the number in the zone of `to`.
    func gain(from: NodeName, to: NodeName, among others: [NodeName]) -> Int {
        Placement(on: [], zones: zones).gain(from: from, to: to, among: others)
    }

    /// Chooses the destination for a member that must leave the node `old`. Returns `nil` if no node is eligible.
    ///
    /// - Parameters:
    ///   - taken: the nodes that already have a member of the cluster, or have rejected this member.
    ///   - apart: the nodes whose zones the member should avoid.
    func choose(
        for cluster: ClusterName, leaving old: NodeName, besides taken: [NodeName], apartFrom apart: [NodeName]
    )
        -> NodeName?
    {
        let able = names.filter { $0 != old && verdict(for: cluster, on: $0)?.obstacle == nil }
        let tight = able.filter { verdict(for: cluster, on: $0) != .fits }
        var placement = Placement(on: able, tight: Set(tight), zones: zones, counts: counts)
        return placement.place(cluster, besides: taken, insteadOf: old, apartFrom: apart)
    }

    /// Returns the reason why each node outside `taken` cannot accept a member of the cluster.
    func refusals(of cluster: ClusterName, besides taken: [NodeName]) -> [String] {
        names.filter { !taken.contains($0) }.compactMap { verdict(for: cluster, on: $0)?.obstacle?.reason(on: $0) }
    }

    /// Records a planned move. Moves run in parallel, so the capacity that this move frees is not available to other moves.
    mutating func plan(_ move: MemberMove) {
        counts[move.from, default: 0] -= 1
        counts[move.to, default: 0] += 1
        if let node = nodes[move.to] { nodes[move.to]?.reserved = node.reserved + sizes[move.cluster, default: .zero] }
    }
}
