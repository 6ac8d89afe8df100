import FlotillaWire
import ServiceLifecycle

/// Repeats a call for as long as its cluster is out of reach.
package nonisolated(nonsending) func persistently<Value>(
    _ call: nonisolated(nonsending) () async throws -> Value
) async throws -> Value {
    while true {
        do { return try await call() } catch let error as FlotillaError where error.isWorthWaiting {
            // A back-off, since some errors come at once.
            try await Task.sleep(for: .milliseconds(250))
        }
    }
}

/// Runs work, and cancels it at a graceful shutdown. It returns `nil` then.
func untilGracefulShutdown<Value: Sendable>(_ work: @escaping @Sendable () async throws -> Value) async throws -> Value?
{
    do { return try await cancelWhenGracefulShutdown(work) } catch
        where Task.isShuttingDownGracefully && !Task.isCancelled
    {
        // A call that is cancelled after it was sent ends as if nobody had answered.
        guard error is CancellationError || (error as? FlotillaError)?.isOutage == true else { throw error }
        return nil
    }
}
