import FlotillaClient
import FlotillaWire
import Synchronization

/// Records that a graceful shutdown began before a client's embedded node was ready.
///
/// `waitForLeader()` returns normally in that case, so a worker goes on to create its cluster. An error from `create`
/// would make the whole `ServiceGroup` fail, although the worker's loop is about to end without using the cluster.
package final class AbandonedStart: Sendable {
    private enum Stage { case starting, abandoned, ready }

    private let stage = Mutex(Stage.starting)

    /// Records the result of a wait for readiness. A start that has succeeded once is never abandoned.
    package func record(isReady: Bool) {
        stage.withLock { $0 = isReady || $0 == .ready ? .ready : .abandoned }
    }

    /// Whether the current task is shutting down, and the error is expected from a node that never became ready.
    func explains(_ error: FlotillaError) -> Bool {
        !acceptsNewWork && error.isRetryable && stage.withLock { $0 == .abandoned }
    }
}

extension FlotillaClient {
    package var abandonedStart: AbandonedStart { companion("abandoned start") { AbandonedStart() } }
}
