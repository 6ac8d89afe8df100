import FlotillaClient
import FlotillaWire

/// Retries an operation after temporary errors: a node has no room, is busy or can't be reached.
struct Retrying {
    /// How long to keep trying. A node may need this long to load a large snapshot, or to be brought back.
    var patience = Duration.seconds(1_800)
    /// The time before the first report of what it waits for, and between reports.
    var silence = Duration.seconds(10)
    let report: (String) -> Void

    /// Runs `body` until it succeeds, fails with a permanent error, or `patience` runs out.
    ///
    /// - Parameter what: what is waited for. Reports show it before the error.
    func run<Value>(_ what: @autoclosure () -> String, _ body: () async throws -> Value) async throws -> Value {
        let began = ContinuousClock.now
        var told = began
        var pause = Duration.milliseconds(50)
        while true {
            do { return try await body() } catch let error as FlotillaError
                where error.isOutage && ContinuousClock.now - began < patience
            {
                if ContinuousClock.now - told >= silence {
                    report("waiting for \(what()): \(error)")
                    told = .now
                }
                // A back-off: there is no event to wait for.
                try await Task.sleep(for: pause)
                pause = min(pause * 2, .seconds(1))
            }
        }
    }
}
