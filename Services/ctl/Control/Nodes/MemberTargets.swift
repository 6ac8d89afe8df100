import FlotillaFleet
import FlotillaWire

/// The nodes to which a command may move members. The moves that are already planned count against their capacity.
struct MemberTargets: Sendable {
    /// The nodes that have answered, except for those that may take no member at all. In order of their names.
    let names: [NodeName]
    /// How many members each node has after the planned moves.
    private(set) var counts: [NodeName: Int]
    private var nodes: [NodeName: Eligibility.Node]
    private let zones: [NodeName: String]
    private let sizes: [ClusterName: MemberSize]

    /// - Parameter wanted: the nodes that may get members; `nil` for all.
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

    func verdict(for cluster: ClusterName, on node: NodeName) -> Eligibility.Verdict? {
        nodes[node].map(Eligibility(for: .request, size: sizes[cluster]).verdict)
    }

    /// How many fewer of the other members share a member's zone after its move.
    func gain(from: NodeName, to: NodeName, among others: [NodeName]) -> Int {
        Placement(on: [], zones: zones).gain(from: from, to: to, among: others)
    }

    /// Chooses the node for a member that must leave its node.
    ///
    /// - Parameters:
    ///   - taken: the nodes that have a member or have refused this member.
    ///   - apart: the nodes with which the member should share no zone.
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

    /// Why `choose` has passed over nodes.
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
