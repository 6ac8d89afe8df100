import FlotillaClient
import FlotillaWire
import Metrics
import Synchronization
import Tracing

/// Records tracing spans and duration metrics for a client's operations, following OpenTelemetry's conventions for
/// databases.
///
/// Each command and query is a span of the kind `client`, and is timed by `db.client.operation.duration`. The data goes
/// to the tracing and metrics backends that the process bootstrapped before the client created its first cluster
/// handle. Without backends, there is no overhead.
final class Telemetry: Sendable {
    private static let system = "flotilla"

    /// The dimensions that identify a cached timer.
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

    /// Returns an observer that records a cluster's operations, or `nil` if neither tracing nor metrics are
    /// bootstrapped.
    func observer() -> (any OperationObserver)? {
        tracer == nil && metrics == nil ? nil : Observer(telemetry: self, operation: nil)
    }

    /// Increments the counter of watches that failed because the tree had compacted changes that they had not read yet.
    func countCompactedWatch(of cluster: ClusterName) {
        guard let metrics else { return }
        Counter(
            label: "flotilla_client_compacted_watches_total", dimensions: [("cluster", cluster.description)],
            factory: metrics
        ).increment()
    }

    /// Starts the span and the duration measurement of an operation.
    fileprivate func begin(_ operation: String, on cluster: ClusterName) -> Observed {
        let span = tracer?.startSpan("\(operation) \(cluster)", ofKind: .client)
        span?.updateAttributes { attributes in
            attributes["db.system.name"] = Self.system
            attributes["db.operation.name"] = operation
            attributes["db.namespace"] = cluster.description
        }
        return Observed(telemetry: self, operation: operation, span: span)
    }

    /// Records the duration of an operation. `error` is empty on success, because Prometheus requires all series of a
    /// metric to have the same label names.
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

/// Reports the commands and queries of one cluster handle to `Telemetry`.
private struct Observer: OperationObserver {
    let telemetry: Telemetry
    /// The operation name for spans and metrics, or `nil` for the default names `query` and `process`.
    var operation: String?

    func begin(isQuery: Bool, on cluster: ClusterName) -> any ObservedOperation {
        telemetry.begin(operation ?? (isQuery ? "query" : "process"), on: cluster)
    }
}

/// The span and the start time of an operation in progress.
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
    /// Returns a copy of this handle that reports its commands and queries under the name `operation` in spans and
    /// metrics.
    func observed(as operation: String) -> Self {
        // A cast is slow even if the value is `nil`.
        guard let known = observer, var observer = known as? Observer else { return self }
        observer.operation = operation
        var cluster = self
        cluster.observer = observer
        return cluster
    }
}
