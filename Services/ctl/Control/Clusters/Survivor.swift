import FlotillaClient
import FlotillaWire

/// The status of a member on a reachable node, which `server shrink` uses to compare the member with the other
/// surviving members.
struct Survivor: Sendable {
    var id: ServerID
    var uid: ServerUID
    var cluster: ClusterID
    /// The member's state for display, such as "stopped".
    var state: String
    var leader: ServerID?
    /// The cluster's members and its number of voters, according to this member's configuration.
    var members: [ServerID]
    var voters: Int
    var isVoter: Bool
    /// The term and index of the last entry in the member's log.
    var end: (term: UInt64, index: UInt64)
    /// An index that this member knows to be committed.
    var committed: UInt64

    var isLeader: Bool { leader == id }
    /// Whether the member is in the `lost` state, in which its files are unusable and its log is unknown.
    var isLost: Bool { state == "lost" }
}

extension Survivor {
    fileprivate init(_ server: ServerSummary) {
        let configuration = server.configuration
        self.init(
            id: server.id, uid: server.uid, cluster: server.cluster, state: "\(server.state)", leader: server.leader,
            members: configuration.members.map(\.id), voters: configuration.voters.count,
            isVoter: server.state != .removed && configuration.isVoter(server.uid),
            end: (server.lastTerm.rawValue, server.lastIndex.rawValue), committed: server.applied.rawValue)
    }
}

extension FlotillaClient {
    /// Asks a node for the status of its members named `id`. This requires the `observe` permission only for that
    /// cluster.
    func survivors(named id: ServerID) async throws -> [Survivor] {
        try await servers(named: id).map(Survivor.init)
    }
}
