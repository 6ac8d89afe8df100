import FlotillaWire
import Foundation

/// The response of `/cluster.json`: all metrics of the members of the clusters with a given name, for the status page.
struct ClusterValues: Encodable {
    struct Value: Encodable {
        var name: String
        var help: String
        /// The metric's value for each member, in the order of `servers`; `nil` if a member lacks the metric. The
        /// values are strings, because JavaScript would round large numbers.
        var numbers: [String?]
    }

    struct Server: Encodable {
        var node: String
        var state: String
        var note: String
        /// The ID of the member's cluster, if known.
        var clusterID: String?
    }

    var servers: [Server] = []
    var values: [Value] = []

    init(named name: String, in fleet: Fleet) {
        // No cluster can have an invalid name, so return an empty result.
        guard let name = try? ClusterName(name) else { return }
        let members = fleet.nodes.flatMap { node in
            (node.overview?.servers ?? []).filter { $0.cluster == name }.map { (node: node.name, server: $0) }
        }
        servers = members.map { node, server in
            Server(
                node: node, state: server.state, note: server.note,
                clusterID: server.membership?.cluster.description)
        }
        let names = Set(members.flatMap { $0.server.values.map(\.name) })
        // List the gauges before the counters, whose names end in `_total`.
        values = names.sorted { ($0.hasSuffix("_total") ? 1 : 0, $0) < ($1.hasSuffix("_total") ? 1 : 0, $1) }.map {
            name in
            Value(
                name: name, help: MetricHelp.text(for: name), numbers: members.map { $0.server[name].map(String.init) })
        }
    }
}
