import FlotillaClient
import FlotillaWire
import Metrics
import Synchronization
import Tracing

/// Spans and timers of what a client's tasks wait for, by the conventions of OpenTelemetry for databases.
///
/// Each command and query is a span of the kind `client`, and is timed by `db.client.operation.duration`. Both go to what the
/// process has bootstrapped before the client was asked for its first cluster; where that is nothing, they cost nothing.
final class Telemetry: Sendable {
    private static let system = "flotilla"

    /// What a timer is for.
    private struct TimerKey: Hashable {
        var operation: String
        var error: String
    }

    private let tracer: (any Tracer)?
    private let metrics: (any MetricsFactory)?
    private let timers = Mutex<[TimerKey: Timer]>([:])

    init(
        tracer: any Tracer = InstrumentationSystem.tracer, metrics: any MetricsFactory = MetricsSystem.factory
    ) {
        self.tracer = tracer is NoOpTracer ? nil : tracer
        self.metrics = metrics is NOOPMetricsHandler ? nil : metrics
    }

    /// What tells of a cluster's operations; `nil` where nobody wants to know.
    func observer() -> (any OperationObserver)? {
        tracer == nil && metrics == nil ? nil : Observer(telemetry: self, operation: nil)
    }

    /// Counts a watch that has fallen behind the history of its tree.
    func countCompactedWatch(of cluster: ClusterName) {
        guard let metrics else { return }
        Counter(
            label: "flotilla_client_compacted_watches_total", dimensions: [("cluster", cluster.description)],
            factory: metrics
        ).increment()
    }

    /// Begins an operation.
    fileprivate func begin(_ operation: String, on cluster: ClusterName) -> Observed {
        let span = tracer?.startSpan("\(operation) \(cluster)", ofKind: .client)
        span?.updateAttributes { attributes in
            attributes["db.system.name"] = Self.system
            attributes["db.operation.name"] = operation
            attributes["db.namespace"] = cluster.description
        }
        return Observed(telemetry: self, operation: operation, span: span)
    }

    /// The timer of an operation. All have the same names of dimensions, as Prometheus wants it.
    fileprivate func record(_ duration: Duration, of operation: String, error: String) {
        guard let metrics else { return }
        let timer = timers.withLock { timers in
            let key = TimerKey(operation: operation, error: error)
            if let known = timers[key] { return known }
            let timer = Timer(
                label: "db.client.operation.duration",
                dimensions: [
                    ("db.system.name", Self.system), ("db.operation.name", operation), ("error.type", error),
                ], factory: metrics)
            timers[key] = timer
            return timer
        }
        let (seconds, attoseconds) = duration.components
        timer.recordNanoseconds(seconds * 1_000_000_000 + attoseconds / 1_000_000_000)
    }
}

/// Tells of the operations on one cluster.
private struct Observer: OperationObserver {
    let telemetry: Telemetry
    /// What they are called; `nil` for what they are called by `ClusterClient`.
    var operation: String?

    func begin(isQuery: Bool, on cluster: ClusterName) -> any ObservedOperation {
        telemetry.begin(operation ?? (isQuery ? "query" : "process"), on: cluster)
    }
}

/// An operation that goes on.
private struct Observed: ObservedOperation {
    let telemetry: Telemetry
    let operation: String
    let span: (any Span)?
    let start = ContinuousClock.now

    func end(_ error: (any Error)?) {
        let kind = error.map { ($0 as? FlotillaError)?.code.description ?? "\(type(of: $0))" }
        if let error, let kind {
            span?.updateAttributes { $0["error.type"] = kind }
            span?.setStatus(SpanStatus(code: .error))
            span?.recordError(error)
        }
        span?.end()
        telemetry.record(.now - start, of: operation, error: kind ?? "")
    }
}

extension FlotillaClient {
    var telemetry: Telemetry { companion("telemetry") { Telemetry() } }
}

extension ClusterClient {
    /// The same cluster, whose operations have a name of their own in spans and metrics.
    func observed(as operation: String) -> Self {
        guard var observer = observer as? Observer else { return self }
        observer.operation = operation
        var cluster = self
        cluster.observer = observer
        return cluster
    }
}
