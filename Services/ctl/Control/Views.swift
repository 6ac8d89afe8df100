import FlotillaClient
import FlotillaCommandLine
import FlotillaWire

/// What `cluster start` prints as JSON.
struct StartedView: Encodable {
    var cluster: String
    var leader: String
    var started: [String]
    var not_started: [String]

    init(_ started: ClusterStarted) {
        cluster = started.cluster.description
        leader = started.leader.description
        self.started = started.started.map(\.description)
        not_started = started.notStarted.map(\.description)
    }
}

/// What `cluster list` prints as JSON for each cluster.
struct ClusterView: Encodable {
    var id: String
    var name: String
    var machine: String
    var leader: String?
    var members: [String]
    /// The cluster's state: `running`, `frozen`, `stopped`, `removed` or `lost`.
    var state: String
    /// The configured number of voters; omitted if the cluster has no recorded size.
    var wanted_voters: Int?
    var managed: Bool
    /// The reason why the cluster is under-replicated; omitted if it has enough voters.
    var short: String?
    /// The reason why the move of a member was cancelled or can't begin; omitted if there is no such move.
    var blocked: String?

    init(_ cluster: ClusterPage.Cluster, in list: FlotillaClient.ClusterList) {
        state = list.isFrozen(cluster.id) ? "frozen" : list.presence(of: cluster.id).rawValue
        let intent = list.servers[cluster.id]?.max { ($0.lastTerm, $0.lastIndex) < ($1.lastTerm, $1.lastIndex) }?.intent
        wanted_voters = intent?.voters
        managed = intent?.isManaged ?? false
        short = list.shortage(of: cluster.id)
        blocked = list.obstacle(of: cluster.id)
        id = cluster.id.description
        name = cluster.name.description
        machine = cluster.machine
        leader = cluster.leader?.description
        members = cluster.members.map(\.description)
    }
}

/// What `leader` prints as JSON.
struct LeaderView: Encodable {
    var leader: String
    var term: UInt64
}

/// What `member list` prints as JSON.
struct MembersView: Encodable {
    struct Member: Encodable {
        var id: String
        var node: String
        var uid: String
        var role: String
        var address: String
        var matched: UInt64
        var next: UInt64
        /// Whether the member's node is up; omitted if the leader runs a release that does not report this.
        var up: Bool
        /// The member that this member replaces in an ongoing move; omitted otherwise.
        var replaces: String?
    }

    var leader: String
    var term: UInt64
    var members: [Member]
    var initial_members: [String]

    init(_ list: MemberList) {
        leader = list.leader.description
        term = list.term.rawValue
        initial_members = list.initial.map(\.description)
        let move = list.configuration.move
        let old = move.flatMap { list.configuration.member($0.old) }
        members = list.configuration.members.enumerated().map { position, member in
            Member(
                id: member.id.description, node: member.id.node.description, uid: member.uid.description,
                role: member.role.text, address: member.address.description,
                matched: position < list.matched.count ? list.matched[position].rawValue : 0,
                next: position < list.next.count ? list.next[position].rawValue : 0,
                up: list.isUp[position],
                replaces: move?.new == member.uid ? old?.id.description : nil)
        }
    }
}

/// What `member add` and `member remove` print as JSON.
struct MemberChangedView: Encodable {
    var uid: String
    var index: UInt64
    var term: UInt64
    var leader: String

    init(_ changed: MemberChanged) {
        uid = changed.member.description
        index = changed.index.rawValue
        term = changed.term.rawValue
        leader = changed.leader.description
    }
}

extension MemberRole {
    /// The role's name in lower case with underscores.
    var text: String {
        switch self {
        case .voter: "voter"
        case .nonVoter: "non_voter"
        case .promotable: "promotable"
        }
    }
}

/// What `overview` prints as JSON.
struct OverviewView: Encodable {
    struct Peer: Encodable {
        var name: String
        var address: String
        var up: Bool
        var values: [String: UInt64]
    }

    struct Server: Encodable {
        var id: String
        var uid: String
        var cluster: String
        var machine: String
        var state: String
        var leader: String?
        var note: String
        var vote: String?
        var values: [String: UInt64]
    }

    var node: String
    var id: String
    var incarnation: UInt64
    var address: String
    /// The node's data directory; omitted if the node runs a release that does not report it.
    var data_dir: String?
    var release: String?
    var zone: String?
    var values: [String: UInt64]
    var peers: [Peer]
    var servers: [Server]

    init(_ overview: NodeOverview) {
        node = overview.node.name.description
        id = overview.node.id.description
        incarnation = overview.node.incarnation.rawValue
        address = overview.node.address.description
        data_dir = overview.dataDirectory.isEmpty ? nil : overview.dataDirectory
        release = overview.release?.description
        zone = overview.zone.isEmpty ? nil : overview.zone
        values = overview.values.byName
        peers = overview.peers.map {
            Peer(
                name: $0.name.description, address: $0.address.description, up: $0.isUp, values: $0.values.byName)
        }
        servers = overview.servers.map {
            Server(
                id: $0.id.description, uid: $0.uid.description, cluster: $0.cluster.description, machine: $0.machine,
                state: $0.state, leader: $0.leader?.description, note: $0.note, vote: $0.vote?.description,
                values: $0.values.byName)
        }
    }
}

extension [NamedValue] {
    fileprivate var byName: [String: UInt64] {
        [String: UInt64](map { ($0.name, $0.value) }, uniquingKeysWith: { first, _ in first })
    }
}
