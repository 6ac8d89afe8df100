import FlotillaClient
import FlotillaNode
import FlotillaWire
import Metrics

/// Publishes an embedded node's metrics through swift-metrics, under the same names that `flotilla-exporter` uses.
struct NodeMetrics {
    private static let interval = Duration.seconds(10)

    private let store: ClusterName
    private let factory: any MetricsFactory
    /// The counters by metric name, each with the node's total at the last report.
    private var counters: [String: (counter: Counter, count: UInt64)] = [:]
    private var gauges: [String: Gauge] = [:]

    /// Creates a publisher for the node that hosts `store`.
    ///
    /// - Returns: `nil` if the application has not bootstrapped a metrics backend.
    init?(of store: ClusterName, factory: any MetricsFactory = MetricsSystem.factory) {
        guard !(factory is NOOPMetricsHandler) else { return nil }
        self.store = store
        self.factory = factory
    }

    /// Reports every 10 seconds until the task is cancelled.
    static func report(_ node: FlotillaNode, of store: ClusterName, through client: FlotillaClient) async {
        guard var metrics = NodeMetrics(of: store), let address = try? await node.address() else { return }
        while !Task.isCancelled {
            // Ignore a failed request, for example to an overloaded node. The next interval tries again.
            if let overview = try? await client.overview(at: address) { metrics.record(overview) }
            try? await Task.sleep(for: interval)
        }
    }

    /// Reports the values of the node and of its member of the store.
    mutating func record(_ overview: NodeOverview) {
        let node = ("node", overview.node.name.description)
        for value in overview.values { record(value, prefix: "flotilla_", [node]) }
        guard let server = overview.servers.first(where: { $0.cluster == store && $0.state != "lost" }) else { return }
        let dimensions = [node, ("cluster", store.description), ("server", server.id.description)]
        let isLeader = NamedValue("is_leader", server.state == "leader" ? 1 : 0)
        for value in [isLeader] + server.values { record(value, prefix: "flotilla_server_", dimensions) }
    }

    private mutating func record(_ value: NamedValue, prefix: String, _ dimensions: [(String, String)]) {
        // Replace characters that are invalid in a metric name, because a state machine can give its values any name.
        let name = String(value.name.map { $0.isASCII && ($0.isLetter || $0.isNumber) ? $0 : "_" })
        if name.hasSuffix("_total") {
            count(value.value, as: prefix + name, dimensions)
        } else if name.hasSuffix("_nanoseconds") {
            set(prefix + name.dropLast("_nanoseconds".count) + "_seconds", to: Double(value.value) / 1e9, dimensions)
        } else {
            set(prefix + name, to: Double(value.value), dimensions)
        }
    }

    private mutating func count(_ count: UInt64, as label: String, _ dimensions: [(String, String)]) {
        var (counter, last) =
            counters[label] ?? (Counter(label: label, dimensions: dimensions, factory: factory), 0)
        // A lower total means that the member was restarted and counts from zero again.
        if count < last { last = 0 }
        counter.increment(by: Int64(clamping: count - last))
        counters[label] = (counter, count)
    }

    private mutating func set(_ label: String, to value: Double, _ dimensions: [(String, String)]) {
        let gauge = gauges[label] ?? Gauge(label: label, dimensions: dimensions, factory: factory)
        gauge.record(value)
        gauges[label] = gauge
    }
}
