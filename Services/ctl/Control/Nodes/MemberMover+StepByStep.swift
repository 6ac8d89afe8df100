import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// Moves members of clusters at format level 0, whose log cannot record a move. A cluster stays at that level while one
/// of its members is on a node that has not adopted a higher level, such as a dead node that the move must replace.
extension MemberMover {
    /// Adds the new member and then removes the old member. If the command is interrupted, the cluster is left
    /// with an extra member.
    func moveStepByStep(_ old: Member, _ members: ClusterConfiguration) async throws -> MemberMove {
        let target = try target(members, [:])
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
                // If the transfer fails, the leader removes itself, and the other voters elect a new leader.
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

    /// Waits until a new member has its final role, and has applied the configuration entry that added it.
    private func awaitCatchUp(of added: MemberChanged) async throws {
        var watch = NewMemberWatch(client: client, timeout: Self.timeout)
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
            // Nodes do not notify clients of a member's progress, so the command polls.
            try await Task.sleep(for: .milliseconds(200))
        }
    }
}

/// Checks whether the new member of a move is making progress. A timeout alone is not sufficient, because copying the
/// data may take hours.
struct NewMemberWatch {
    let client: FlotillaClient
    /// The interval at which the status of the new member is checked.
    let timeout: Duration
    private var member: ServerUID?
    private var nextCheck = ContinuousClock.now

    init(client: FlotillaClient, timeout: Duration) {
        self.client = client
        self.timeout = timeout
    }

    /// Returns the new member's status from its node; `nil` if the member does not exist there or is `lost`.
    func server(_ new: Member) async throws -> NodeOverview.Server? {
        Self.server(new, in: try await client.overview(of: new.id.node))
    }

    private static func server(_ new: Member, in overview: NodeOverview) -> NodeOverview.Server? {
        overview.servers.first { $0.uid == new.uid && $0.state != "lost" }
    }

    /// Returns why the move is stuck; `nil` while it may still finish.
    mutating func trouble(of new: Member, in list: MemberList) async throws -> String? {
        if member != new.uid { (member, nextCheck) = (new.uid, .now + timeout) }
        guard nextCheck <= .now else { return nil }
        nextCheck = .now + timeout
        let node = new.id.node
        let overview: NodeOverview
        do { overview = try await client.overview(of: node) } catch let error as FlotillaError {
            return "node \(node) does not respond: \(error.message)"
        }
        if overview.values.contains(NamedValue("wal_disk_full", 1)) { return "the disk of node \(node) is full" }
        guard let found = Self.server(new, in: overview) else {
            return "node \(node) has not started the new member; check the node's log output"
        }
        if found.state == "halted" || found.state == "stopped" { return "\(new.id) is \(found.state) \(found.note)" }
        // Ignore an unreachable leader here, because the next request for the member list will fail or find a new
        // leader.
        let leader = try? await client.overview(of: list.leader.node).servers.first { $0.id == list.leader }
        if let leader, leader.state == "halted" { return "the leader \(leader.id) is halted: \(leader.note)" }
        if let place = list.configuration.members.firstIndex(of: new), !list.isUp[place] {
            return "the leader can't reach node \(node)"
        }
        return nil
    }
}
