import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Checks the invariants of automatic healing that must hold after every simulation step.
struct HealingRules {
    /// The ID of each cluster whose creation was acknowledged and that has not been deleted, by name.
    var names: [ClusterName: ClusterID] = [:]
    /// The number of times that a leader has been elected or has changed its configuration.
    private(set) var changes = 0
    private var leaders: [ServerUID: (term: Term, configuration: ClusterConfiguration)] = [:]
    /// For each cluster, every member that has appeared in a leader's configuration.
    private(set) var everMembers: [ClusterID: Set<ServerUID>] = [:]
    /// The replacement members of the moves that an operator has requested. These moves are exempt from the checks on
    /// automatic moves.
    private var permitted: Set<ServerUID> = []
    /// Additional checks of healing decisions, used in simulations with random faults.
    var oracle: FleetOracle?
    private var copies = ConcurrentCopies()

    mutating func permitMove(to member: ServerUID) { permitted.insert(member) }

    /// Checks that a node belongs to at most one fleet and is not connected to two nodes with the same name. Called
    /// after each turn of the node's event loop.
    func check(_ kernel: Kernel) throws(Violation) {
        guard kernel.roster.fleets.count <= 1 else {
            throw Violation(.separateFleets, "\(kernel.name) belongs to two fleets that nobody has joined")
        }
        let up = kernel.engine.nodesUp.compactMap { kernel.roster[$0]?.name }
        guard Set(up).count == up.count else { throw Violation(.oneDisk, "\(kernel.name) is connected with \(up)") }
    }

    /// Checks the healing rules for a leader whose term or configuration has changed. A pinned cluster must keep its
    /// members, and an automatic move must neither reduce fault tolerance nor put more members into one zone.
    mutating func check(leader server: HostedServer, in world: World) throws(Violation) {
        let (id, after) = (server.creation.id, server.core.configuration)
        changes += 1
        if let first = names[server.creation.clusterName], first != server.creation.clusterID {
            throw Violation(.uniqueName, "\(id) leads a second cluster of its name")
        }
        try checkFailures(of: after, id)
        everMembers[server.creation.clusterID, default: []].formUnion(after.members.map(\.uid))
        guard let (term, before) = leaders.updateValue((server.core.term, after), forKey: server.uid),
            term == server.core.term, permitted.isDisjoint(with: [before, after].compactMap(\.move?.new))
        else { return try oracle?.check(leader: server, began: nil) ?? () }
        try oracle?.check(leader: server, began: before.move == nil ? after.move : nil)
        // Only the simulations with an oracle add no members by hand.
        for member in after.members where oracle != nil && !server.isCatalogue && before.member(member.uid) == nil {
            try copies.check(copyTo: member.uid, by: server, in: world)
        }
        guard before.isManaged || Set(before.members.map(\.id)) == Set(after.members.map(\.id)) else {
            throw Violation(.pinned, "\(id) is pinned, and goes to \(after.members.map(\.id.node)) by itself")
        }
        guard before.move == nil, let move = after.move,
            world.crowding(of: after.removing(move.old)) > world.crowding(of: before)
        else { return }
        throw Violation(.safeMove, "\(id) begins a move that crowds a zone: \(after.members.map(\.id.node))")
    }

    /// Checks that a configuration with a move in progress tolerates every set of failed voters that both the
    /// configuration before the move and the configuration after it tolerate.
    private func checkFailures(of members: ClusterConfiguration, _ id: ServerID) throws(Violation) {
        guard members.move != nil else { return }
        let voters = members.voters.map(\.uid)
        for set in 0..<1 << voters.count {
            let left = voters.indices.filter { set >> $0 & 1 == 1 }.map { voters[$0] }
            guard members.isBacked(by: left.contains), !members.hasMajority(where: left.contains) else { continue }
            throw Violation(.safeMove, "the move of \(id) needs more than \(left.count) of \(voters.count) voters")
        }
    }
}

extension World {
    /// How many pairs of members share a zone.
    func crowding(of members: ClusterConfiguration) -> Int {
        let zones = members.members.map { member in computers.first { $0.name == member.id.node }?.zone }
        return Dictionary(grouping: zones) { $0 }.values.reduce(0) { $0 + $1.count * ($1.count - 1) / 2 }
    }
}
