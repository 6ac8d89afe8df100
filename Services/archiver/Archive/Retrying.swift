import FlotillaClient
import FlotillaWire

/// Retries an operation after temporary errors, such as a node that is busy, unreachable, or out of memory or disk
/// space.
struct Retrying {
    /// How long to keep retrying. A node may need this long to load a large snapshot, or to be repaired and restarted.
    var timeout = Duration.seconds(1_800)
    /// How long to keep retrying while the node is unreachable.
    var outageTimeout = Duration.seconds(1_800)
    /// The time before the first "waiting for …" message, and between such messages.
    var silence = Duration.seconds(10)
    let report: (String) -> Void

    /// Runs `body` until it succeeds, fails with a permanent error, or `timeout` runs out.
    ///
    /// - Parameter what: a description of the awaited event, for the message "waiting for …".
    func run<Value>(_ what: @autoclosure () -> String, _ body: () async throws -> Value) async throws -> Value {
        let began = ContinuousClock.now
        var told = began
        var pause = Duration.milliseconds(50)
        while true {
            do { return try await body() } catch let error as FlotillaError
                where error.isOutage
                && ContinuousClock.now - began < min(timeout, error.code == .unreachable ? outageTimeout : timeout)
            {
                if ContinuousClock.now - told >= silence {
                    report("waiting for \(what()): \(error)")
                    told = .now
                }
                // Back off exponentially, because no event signals that the node is available again.
                try await Task.sleep(for: pause)
                pause = min(pause * 2, .seconds(1))
            }
        }
    }
}
