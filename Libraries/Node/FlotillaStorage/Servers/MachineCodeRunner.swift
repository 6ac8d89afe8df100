/// Runs the parts of a storage job that call a state machine's code.
package protocol MachineCodeRunner: Sendable {
    /// - Throws: The error of `body`, or another error if the runner has stopped waiting for `body`.
    func run<Value: Sendable>(
        _ call: MachineCall, _ body: @escaping @Sendable () throws -> Value
    ) async throws -> Value
}

/// Runs a state machine's code on the job's own thread.
package struct InlineMachineCode: MachineCodeRunner {
    package init() {}

    package func run<Value: Sendable>(
        _ call: MachineCall, _ body: @escaping @Sendable () throws -> Value
    ) throws -> Value { try body() }
}
