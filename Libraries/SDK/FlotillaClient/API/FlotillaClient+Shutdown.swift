import FlotillaWire
import NIOCore
import Synchronization

extension FlotillaClient {
    /// How long a shutdown waits for queues to confirm the removal of the client's consumers.
    private static let timeoutWithQueues = Duration.seconds(1)

    /// Closes the client's sessions and connections.
    ///
    /// Pending commands that were already sent fail with `outcomeUnknown`. All other pending commands and queries, and
    /// all later calls, fail with `shuttingDown`.
    ///
    /// The method first cancels any closures that are running under a lock, and waits for them to return. If you call
    /// the method from such a closure, it does not wait, and the locks remain held until the session's lease expires.
    public func shutdown() async {
        await endWork()
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            eventLoop.execute { [core] in
                core.value.shutDown()
                continuation.resume()
            }
        }
    }

    /// Closes the sessions, and waits until their leaders have received the requests. Call `shutdown` afterwards.
    ///
    /// `shutdown` alone does not wait, so a leader that stops at the same time could miss the request. The cluster
    /// would then keep the session and its resources until the lease expires.
    ///
    /// - Parameter timeout: How long to wait for unresponsive leaders.
    package func endSessions(timeout: Duration) async {
        await endWork()
        let deadline = deadline(timeout)
        await withCheckedContinuation { (continuation: CheckedContinuation<Void, Never>) in
            eventLoop.execute { [core] in core.value.endSessions(by: deadline) { continuation.resume() } }
        }
    }

    /// Stops the work that depends on the sessions: closures that run under locks, and queue consumers.
    private func endWork() async {
        let inUse = await holds.close()
        eventLoop.execute { [core] in
            for name in inUse { core.value.cluster(name).session.mustOutliveClient = true }
        }
        // Remove the consumers explicitly. Just closing the session would increase the delivery count of prefetched
        // messages that no consumer has seen.
        let subscriptions = queueSubscriptions.withLock { Array($0.values) }
        guard !subscriptions.isEmpty else { return }
        // Use an unstructured task, because the caller's task may be cancelled.
        let leaving = Task {
            for subscription in subscriptions { subscription.removeAllConsumers() }
            // Errors can be ignored, because a queue also removes a consumer when its session ends.
            for subscription in subscriptions { try? await subscription.waitUntilSent() }
        }
        let limit = eventLoop.scheduleTask(in: Self.timeoutWithQueues.timeAmount) { leaving.cancel() }
        await leaving.value
        limit.cancel()
    }
}
