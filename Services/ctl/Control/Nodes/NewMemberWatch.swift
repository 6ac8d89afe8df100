import FlotillaClient
import FlotillaWire

/// Checks whether the new member of a move makes progress. A copy may take hours, so a timeout alone would not do.
struct NewMemberWatch {
    let client: FlotillaClient
    /// The interval at which the member's node is asked.
    let patience: Duration
    private var member: ServerUID?
    private var nextCheck = ContinuousClock.now
    /// How many checks have found the member to be a caught-up voter while the move was still open.
    private var checksWithVote = 0

    init(client: FlotillaClient, patience: Duration) {
        self.client = client
        self.patience = patience
    }

    /// The member's server, as its node shows it; `nil` if it has none.
    func server(_ new: Member) async throws -> NodeOverview.Server? {
        Self.server(new, in: try await client.overview(of: new.id.node))
    }

    private static func server(_ new: Member, in overview: NodeOverview) -> NodeOverview.Server? {
        overview.servers.first { $0.uid == new.uid && $0.state != "lost" }
    }

    /// Returns why the move is stuck; `nil` while it may still finish.
    mutating func trouble(of new: Member, in list: MemberList) async throws -> String? {
        if member != new.uid { (member, nextCheck, checksWithVote) = (new.uid, .now + patience, 0) }
        guard nextCheck <= .now else { return nil }
        nextCheck = .now + patience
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
        // If the leader is silent, the next request for the members fails or finds another one.
        let leader = try? await client.overview(of: list.leader.node).servers.first { $0.id == list.leader }
        if let leader, leader.state == "halted" { return "the leader \(leader.id) is halted: \(leader.note)" }
        if let place = list.configuration.members.firstIndex(of: new), !list.isUp.isEmpty, !list.isUp[place] {
            return "the leader can't reach node \(node)"
        }
        guard new.isVoter, found["applied_index"] ?? 0 >= found["commit_index"] ?? 0 else { return nil }
        checksWithVote += 1
        return checksWithVote < 3 ? nil : "too few members are up to remove the old member safely"
    }
}
