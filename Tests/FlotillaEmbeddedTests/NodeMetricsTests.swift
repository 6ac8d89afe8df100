import FlotillaWire
import Metrics
import Synchronization
import Testing

@testable import FlotillaEmbedded

/// Tests the metrics that an embedded node publishes through swift-metrics.
@Suite struct NodeMetricsTests {
    @Test func `an embedded node's metrics have the same names and units as the exporter's`() throws {
        let system = RecordedMetrics()
        var metrics = try #require(NodeMetrics(of: try ClusterName("settings"), factory: system))
        metrics.record(try overview(commands: 5))
        let node = "node=n1"
        let server = "node=n1,cluster=settings,server=settings@n1"
        #expect(
            system.values == [
                "flotilla_connections{\(node)}": 2,
                "flotilla_wal_last_sync_seconds{\(node)}": 0.5,
                "flotilla_server_is_leader{\(server)}": 1,
                "flotilla_server_commands_total{\(server)}": 5,
            ])
    }

    @Test func `a counter increases by the difference from the last report, and handles a restart`() throws {
        let system = RecordedMetrics()
        var metrics = try #require(NodeMetrics(of: try ClusterName("settings"), factory: system))
        // The last value, 3, simulates a member that has restarted and counts from zero again.
        for commands in [5, 7, 3] as [UInt64] { metrics.record(try overview(commands: commands)) }
        let counted = system.values.filter { $0.key.contains("commands_total") }.values
        #expect(Array(counted) == [10])
    }

    @Test func `no metrics are published if the application has no metrics backend`() throws {
        #expect(NodeMetrics(of: try ClusterName("settings"), factory: NOOPMetricsHandler.instance) == nil)
    }

    private func overview(commands: UInt64) throws -> NodeOverview {
        let cluster = try ClusterName("settings")
        let node = Hello.Node(
            id: NodeID(high: 1, low: 1), name: try NodeName("n1"), incarnation: Incarnation(1),
            address: NodeAddress(host: "127.0.0.1", port: 1))
        let server = NodeOverview.Server(
            id: try ServerID("settings@n1"), uid: ServerUID(high: 1, low: 2), cluster: cluster, machine: "kv",
            state: "leader", leader: nil, note: "", values: [NamedValue("commands_total", commands)])
        return NodeOverview(
            node: node, values: [NamedValue("connections", 2), NamedValue("wal_last_sync_nanoseconds", 500_000_000)],
            peers: [], servers: [server])
    }
}

/// A metrics backend that records the last value of each gauge and the sum of each counter.
private final class RecordedMetrics: MetricsFactory {
    private let recorded = Mutex<[String: Double]>([:])

    var values: [String: Double] { recorded.withLock { $0 } }

    private final class Handler: CounterHandler, RecorderHandler {
        private let change: @Sendable (Double) -> Void
        init(_ change: @escaping @Sendable (Double) -> Void) { self.change = change }
        func increment(by amount: Int64) { change(Double(amount)) }
        func record(_ value: Int64) { change(Double(value)) }
        func record(_ value: Double) { change(value) }
        func reset() {}
    }

    private func name(_ label: String, _ dimensions: [(String, String)]) -> String {
        "\(label){\(dimensions.map { "\($0)=\($1)" }.joined(separator: ","))}"
    }

    func makeCounter(label: String, dimensions: [(String, String)]) -> any CounterHandler {
        let name = name(label, dimensions)
        return Handler { amount in self.recorded.withLock { $0[name, default: 0] += amount } }
    }

    func makeRecorder(label: String, dimensions: [(String, String)], aggregate: Bool) -> any RecorderHandler {
        let name = name(label, dimensions)
        return Handler { value in self.recorded.withLock { $0[name] = value } }
    }

    func makeTimer(label: String, dimensions: [(String, String)]) -> any TimerHandler { NOOPMetricsHandler.instance }
    func destroyCounter(_ handler: any CounterHandler) {}
    func destroyRecorder(_ handler: any RecorderHandler) {}
    func destroyTimer(_ handler: any TimerHandler) {}
}
