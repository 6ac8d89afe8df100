import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// The move of a cluster's member from one node to another.
struct MemberMove: Equatable, Sendable, CustomStringConvertible {
    var cluster: ClusterName
    var from: NodeName
    var to: NodeName

    var description: String { "\(cluster) from \(from) to \(to)" }
}

/// Moves the member of one cluster away from one node. The leader does the work and records it in the log. So an
/// interrupted move continues, and this type can wait for a move that another operator has started.
struct MemberMover: Sendable {
    /// How long the leader may refuse a change, and how long a new member may show no sign of life.
    private static let patience = Duration.seconds(10)

    /// Why a member can't be moved.
    static func noFreeNode(_ name: ClusterName, _ from: NodeName) -> String {
        "the cluster already has a member on every eligible node (to run with one member fewer: flotilla member "
            + "remove \(name)@\(from) --delete, or flotilla cluster resize)"
    }

    let client: FlotillaClient
    let name: ClusterName
    let from: NodeName
    /// Whether the old node is up. If it is down, the member's data stays on its disk.
    let isSourceUp: Bool
    /// Chooses the node of the new member, which must be none of the given ones; `nil` if there is no such node.
    let chooseTarget: @Sendable (_ members: [NodeName], _ refusing: [NodeName]) -> NodeName?

    private var cluster: ClusterClient<Counter> { client.cluster(name, of: Counter.self) }

    /// Moves the member, and deletes its data.
    ///
    /// - Returns: the move, once the leader has confirmed that the old member is gone; `nil` if there was no member to move.
    func run() async throws -> MemberMove? {
        var old: ServerUID?
        var new: Member?
        var refusing: [NodeName] = []
        var limit = ContinuousClock.now + Self.patience
        while true {
            let members = try await cluster.members().configuration
            do {
                if let member = members.members.first(where: { $0.id.node == from }) {
                    guard members.formatLevel >= .moves else { return try await moveStepByStep(member, members) }
                    old = member.uid
                    if members.move == nil {
                        // The leader has given up the last attempt.
                        if let failed = new.take() { refusing.append(failed.id.node) }
                        new = try await begin(member, members, &refusing)
                    }
                    new = try await awaitOpenMove(of: member.uid) ?? new
                    limit = .now + Self.patience
                } else if try await deleteRemains(of: old, members) {
                    // Another operator may have removed the member, and so ended its move.
                    guard let new, members.member(new.uid) != nil else { return nil }
                    return MemberMove(cluster: name, from: from, to: new.id.node)
                }
            } catch let error as FlotillaError where error.isTransient && .now < limit {
                // Another change is under way, or the leader has changed. The next list shows what was done.
            }
            try await Task.sleep(for: .milliseconds(20))
        }
    }

    /// Asks the leader to add the new member.
    ///
    /// - Returns: the member; `nil` if its node has turned out to be leaving, and another one must be chosen.
    private func begin(
        _ old: Member, _ members: ClusterConfiguration, _ refusing: inout [NodeName]
    ) async throws -> Member? {
        let target = try target(members, refusing)
        var new = old
        do { new.uid = try await cluster.moveMember(old.uid, to: target).member } catch let error as FlotillaError
            where error.code == .refused
        {
            refusing.append(target)
            guard chooseTarget(members.members.map(\.id.node), refusing) != nil else { throw error }
            return nil
        }
        new.id = ServerID(cluster: name, node: target)
        return new
    }

    private func target(_ members: ClusterConfiguration, _ refusing: [NodeName]) throws -> NodeName {
        if let target = chooseTarget(members.members.map(\.id.node), refusing) { return target }
        let tried =
            refusing.isEmpty ? "" : "; the move to \(refusing.map(\.description).joined(separator: ", ")) has failed"
        throw FlotillaError(.refused, Self.noFreeNode(name, from) + tried)
    }

    /// Waits until the move in progress has ended, whoever started it. Cancels it if it is the move of `old` and makes
    /// no progress.
    ///
    /// - Returns: the new member, if the move was that of `old`.
    private func awaitOpenMove(of old: ServerUID) async throws -> Member? {
        var watch = NewMemberWatch(client: client, patience: Self.patience)
        var found: Member?
        while true {
            let list = try await cluster.members()
            guard let move = list.configuration.move, let new = list.configuration.member(move.new) else {
                return found
            }
            if move.old == old { found = new }
            if let trouble = try await watch.trouble(of: new, in: list) {
                guard move.old == old else { throw FlotillaError(.refused, "another move is stuck: \(trouble)") }
                try await cluster.cancelMove(of: old)
                throw FlotillaError(.refused, "the move was cancelled: \(trouble)")
            }
            try await Task.sleep(for: .milliseconds(50))
        }
    }

    /// Deletes the servers of the cluster that are left on the node after the leader has stopped listing a member
    /// there.
    ///
    /// - Returns: `false` if the leader does not confirm that list.
    private func deleteRemains(of old: ServerUID?, _ members: ClusterConfiguration) async throws -> Bool {
        let id = ServerID(cluster: name, node: from)
        guard members.formatLevel >= .moves else {
            if isSourceUp { try await client.leaveAndDelete(id) }
            return true
        }
        let meant = try await cluster.location().cluster
        let remains =
            isSourceUp ? try await client.servers(named: id)?.filter { $0.cluster == meant }.map(\.uid) ?? [] : []
        for uid in Set(remains + [old].compactMap { $0 }).sorted() {
            guard try await cluster.confirmRemoval(of: uid, from: from) else { return false }
            if remains.contains(uid) { try await client.deleteServer(id, uid: uid) }
        }
        return true
    }

    // MARK: Before the upgrade is finished

    /// Adds the new member and then removes the old one, for clusters whose log can't record a move. An interruption
    /// leaves one member too many.
    private func moveStepByStep(_ old: Member, _ members: ClusterConfiguration) async throws -> MemberMove {
        let target = try target(members, [])
        let added: MemberChanged
        do {
            added = try await cluster.addMember(
                on: target, role: old.role == .nonVoter ? .nonVoter : .promotable(target: .zero))
        } catch let error as FlotillaError where error.code == .outcomeUnknown {
            throw FlotillaError(
                .refused,
                "\(name)@\(target) may have been added; if so, remove either it or the old member: \(error.message)")
        }
        do {
            try await awaitCatchUp(of: added)
            if try await cluster.leader() == old.id {
                // If nobody can take over now, the leader removes itself, and the others elect another one.
                do { try await cluster.transferLeadership(to: target) } catch is FlotillaError {}
            }
            if isSourceUp { try await client.leaveAndDelete(old.id) } else { try await cluster.removeMember(old.id) }
        } catch let error as FlotillaError {
            throw FlotillaError(
                .refused,
                "\(name)@\(target) was added, and \(old.id) may still be a member; remove one: \(error.message)")
        }
        return MemberMove(cluster: name, from: from, to: target)
    }

    /// Waits until a new member has its role and has applied its own entry.
    private func awaitCatchUp(of added: MemberChanged) async throws {
        var watch = NewMemberWatch(client: client, patience: Self.patience)
        while true {
            let list = try await cluster.members()
            guard let new = list.configuration.member(added.member) else {
                throw FlotillaError(.unknownMember, "the new member was removed")
            }
            if new.isVoter || new.role == .nonVoter, let server = try await watch.server(new), server.state != "halted",
                server["applied_index"] ?? 0 >= added.index.rawValue
            {
                return
            }
            if let trouble = try await watch.trouble(of: new, in: list) { throw FlotillaError(.refused, trouble) }
            try await Task.sleep(for: .milliseconds(200))
        }
    }
}

extension FlotillaError {
    /// Whether a membership change that failed with this error may succeed in a moment, or has succeeded already.
    fileprivate var isTransient: Bool {
        [.clusterChangeNotPermitted, .alreadyMember, .unknownMember, .outcomeUnknown, .overwritten].contains(code)
    }
}
