import FlotillaWire
import ServiceLifecycle
import Synchronization

// The SDK's rule for the graceful shutdown of a service: stop waiting for new work, and let work in progress finish.
//
// - A wait for new work ends immediately and without an error: `untilGracefulShutdown`.
// - A wait that belongs to work in progress keeps its timeout. A wait that could otherwise last indefinitely gets the
//   client's timeout: `limitingAtGracefulShutdown`.
//
// A task that is created with `Task { }` inherits the shutdown of its creator. Tasks that serve the whole client must
// therefore not use these functions.

/// Runs work that waits for new input, and cancels the work at a graceful shutdown.
///
/// - Returns: `nil` if the shutdown ended the work, or had already begun.
package func untilGracefulShutdown<Value: Sendable>(
    _ work: @escaping @Sendable () async throws -> Value
) async throws -> Value? {
    guard acceptsNewWork else { return nil }
    do { return try await cancelWhenGracefulShutdown(work) } catch  where !acceptsNewWork && !Task.isCancelled {
        // Also suppress outage errors, because a command that is cancelled after it was sent fails with
        // `outcomeUnknown` instead of `CancellationError`.
        guard error is CancellationError || (error as? FlotillaError)?.isOutage == true else { throw error }
        return nil
    }
}

/// A form of `untilGracefulShutdown` that creates no tasks, for a wait that `interrupt` can end.
package func untilGracefulShutdown<Value>(
    interrupt: @escaping @Sendable () -> Void, _ wait: () async -> Value?
) async -> Value? {
    await withGracefulShutdownHandler(operation: wait, onGracefulShutdown: interrupt)
}

/// Whether the current task may wait for new work or start a prefetched job, which is true until a graceful shutdown.
package var acceptsNewWork: Bool { !Task.isShuttingDownGracefully }

/// Runs an operation that waits. If a graceful shutdown is in progress and the operation keeps waiting for longer than
/// `limit`, calls `interrupt`.
package func limitingAtGracefulShutdown<Value>(
    to limit: Duration, interrupt: @escaping @Sendable () -> Void, _ wait: () async throws -> Value
) async rethrows -> Value {
    let timer = Mutex<Task<Void, any Error>?>(nil)
    defer { timer.withLock { $0?.cancel() } }
    return try await withGracefulShutdownHandler(operation: wait) {
        let started = Task {
            // This sleep is the timeout. The task is cancelled when the wait ends.
            try await Task.sleep(for: limit)
            interrupt()
        }
        timer.withLock { $0 = started }
    }
}
