/// One operation of a client on one object, as the client saw it.
///
/// An operation that is known to have had no effect, such as a command that was rejected before it reached the Raft
/// log, does not belong in a history.
package struct Operation<Input, Output> {
    /// The number of the client, which is used only in descriptions. The order of operations depends only on their
    /// times.
    package var client: Int
    /// The key that identifies the object. Operations on different objects are independent.
    package var key: String
    /// The request that the client made.
    package var input: Input
    /// The result that the client received, or `nil` if the outcome is unknown.
    package var output: Output?
    /// The simulated time at which the client invoked the operation.
    package var invoked: UInt64
    /// The simulated time at which the client received the result, or `nil` if the outcome is unknown. An operation
    /// with unknown outcome may take effect at any time after its invocation, or never.
    package var returned: UInt64?

    /// Creates an operation. `returned` must not be before `invoked`.
    package init(
        client: Int, key: String, input: Input, output: Output? = nil, invoked: UInt64, returned: UInt64? = nil
    ) {
        self.client = client
        self.key = key
        self.input = input
        self.output = output
        self.invoked = invoked
        self.returned = returned
    }

    /// The result and the time at which the client received it, or `nil` if the outcome is unknown.
    package var completion: (output: Output, returned: UInt64)? {
        guard let output, let returned else { return nil }
        return (output, returned)
    }
}

extension Operation: Sendable where Input: Sendable, Output: Sendable {}

extension Operation: CustomStringConvertible where Input: CustomStringConvertible, Output: CustomStringConvertible {
    package var description: String {
        let answer = completion.map { "\($0.output)" } ?? "unknown"
        return "client \(client), \(invoked)..\(completion.map { "\($0.returned)" } ?? ""): \(input) -> \(answer)"
    }
}
