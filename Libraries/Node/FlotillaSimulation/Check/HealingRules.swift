import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Checks the rules of a healing fleet that hold at each step.
struct HealingRules {
    /// The clusters whose creation was acknowledged, and which nobody has deleted.
    var names: [ClusterName: ClusterID] = [:]
    /// Counts the changes of leaders and of their configurations.
    private(set) var changes = 0
    private var leaders: [ServerUID: (term: Term, configuration: ClusterConfiguration)] = [:]
    /// All servers that a leader of each cluster has counted as members.
    private(set) var everMembers: [ClusterID: Set<ServerUID>] = [:]
    /// The new members of the moves that an operator has requested.
    private var permitted: Set<ServerUID> = []
    /// Further checks in a world with random faults.
    var oracle: FleetOracle?

    mutating func permitMove(to member: ServerUID) { permitted.insert(member) }

    /// Checks a node after each of its turns.
    func check(_ kernel: Kernel) throws(Violation) {
        guard kernel.roster.fleets.count <= 1 else {
            throw Violation(.separateFleets, "\(kernel.name) belongs to two fleets that nobody has joined")
        }
        let up = kernel.nodesUp.compactMap { kernel.roster[$0]?.name }
        guard Set(up).count == up.count else { throw Violation(.oneDisk, "\(kernel.name) is connected with \(up)") }
    }

    /// Checks a leader whose term or configuration has changed.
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
        guard before.isManaged || Set(before.members.map(\.id)) == Set(after.members.map(\.id)) else {
            throw Violation(.pinned, "\(id) is pinned, and goes to \(after.members.map(\.id.node)) by itself")
        }
        guard before.move == nil, let move = after.move,
            world.crowding(of: after.removing(move.old)) > world.crowding(of: before)
        else { return }
        throw Violation(.safeMove, "\(id) begins a move that crowds a zone: \(after.members.map(\.id.node))")
    }

    /// A move must survive each failure that the configurations before and after it survive.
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
