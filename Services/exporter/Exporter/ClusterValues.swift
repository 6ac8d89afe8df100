import FlotillaWire
import Foundation

/// All that the members of the clusters with one name count, as the page shows it.
struct ClusterValues: Encodable {
    struct Value: Encodable {
        var name: String
        var help: String
        /// One for each server, as text: JavaScript would round large numbers. `nil` where a server has none.
        var numbers: [String?]
    }

    struct Server: Encodable {
        var node: String
        var state: String
        var note: String
        /// The identity of its cluster, if that is known.
        var clusterID: String?
    }

    var servers: [Server] = []
    var values: [Value] = []

    init(named name: String, in fleet: Fleet) {
        // An invalid name is that of no cluster.
        guard let name = try? ClusterName(name) else { return }
        let members = fleet.nodes.flatMap { node in
            (node.overview?.servers ?? []).filter { $0.cluster == name }.map { (node: node.name, server: $0) }
        }
        servers = members.map { node, server in
            Server(
                node: node, state: server.state, note: server.note,
                clusterID: fleet.identities.cluster(of: server)?.description)
        }
        let names = Set(members.flatMap { $0.server.values.map(\.name) })
        // What is true now comes before what was counted since the start.
        values = names.sorted { ($0.hasSuffix("_total") ? 1 : 0, $0) < ($1.hasSuffix("_total") ? 1 : 0, $1) }.map {
            name in
            Value(
                name: name, help: MetricHelp.text(for: name), numbers: members.map { $0.server[name].map(String.init) })
        }
    }
}
