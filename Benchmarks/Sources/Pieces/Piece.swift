/// A microbenchmark of one frequent step in the processing of a command.
struct Piece: Sendable {
    /// The benchmark's name on the command line and in `Benchmarks/thresholds.json`.
    var name: String
    /// Performs the benchmarked step `count` times, inside calls to `measured`.
    var run: @Sendable (_ count: Int) throws -> Void
}

/// Runs the code to be measured. `Benchmarks/scripts/bench-check` counts instructions and allocations only inside this
/// function. The function is never inlined or optimized, so that Valgrind can find it by name.
@inline(never) @_optimize(none)
func measured(_ body: () -> Void) { body() }

/// Traps with the message `what` unless `holds` is true. Benchmarks call it to verify that they did the intended work.
func check(_ holds: Bool, _ what: @autoclosure () -> String) { precondition(holds, what()) }

/// Returns the result of a closure that is not expected to fail, and traps with the error if the closure throws.
func must<Value>(_ body: () throws -> Value) -> Value {
    do { return try body() } catch { preconditionFailure("\(error)") }
}
