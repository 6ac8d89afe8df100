import FlotillaClient
import FlotillaWire

/// Repeats a call, without a time limit, for as long as the call fails with a temporary error such as an unreachable
/// cluster.
package nonisolated(nonsending) func persistently<Value>(
    _ call: nonisolated(nonsending) () async throws -> Value
) async throws -> Value {
    while true {
        do { return try await call() } catch let error as FlotillaError where error.isWorthWaiting {
            // Wait before the retry, because some errors are returned immediately and would cause a busy loop.
            try await Task.sleep(for: .milliseconds(250))
        }
    }
}

/// Runs the main loop of a service until the loop returns or a graceful shutdown begins.
///
/// - Throws: `CancellationError` at a graceful shutdown, unless `Value` is `Void`, because there is no value to return.
func runServiceLoop<Value: Sendable>(_ loop: @escaping @Sendable () async throws -> Value) async throws -> Value {
    let result = try await untilGracefulShutdown(loop)
    guard let value = result ?? () as? Value else { throw CancellationError() }
    return value
}
