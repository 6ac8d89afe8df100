import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// What `member list` prints if no leader responds: the members as the member with the latest term knows them.
struct KnownMembersView: Encodable {
    struct Member: Encodable {
        var id: String
        var node: String
        var uid: String
        var role: String
        var address: String
        /// Whether the member's node responds, and uses the data directory in which the member was created.
        var reachable: Bool

        /// The member's line in text format, with the same columns as when a leader responds. The match index is `-`,
        /// because only a leader knows it.
        var line: String { "\(id)\t\(role)\t\(reachable ? "reachable" : "unreachable")\t-\t\(address)" }
    }

    var term: UInt64
    var members: [Member]

    init(of name: ClusterName, asking client: FlotillaClient, timeout: Duration) async throws {
        async let nodes = client.nodes(timeout: timeout)
        let located = try await client.anyCluster(name).location(timeout: timeout)
        let reachable = Set(try await nodes.map(\.id))
        term = located.term.rawValue
        members = located.configuration.members.map {
            Member(
                id: "\($0.id)", node: "\($0.id.node)", uid: "\($0.uid)", role: $0.role.text, address: "\($0.address)",
                reachable: reachable.contains($0.nodeID))
        }
    }
}
