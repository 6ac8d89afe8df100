/// Reports values that could not be encoded while a snapshot was being written.
///
/// `WireCodable.encode(into:)` cannot throw, so a value that fails writes an undecodable marker instead. A
/// snapshot with such a marker must be discarded, because the snapshot would replace the only copy of the state.
///
/// The type is unchecked because only the synchronous calls inside `rejecting(in:)` use an instance.
package final class EncodingFailures: @unchecked Sendable {
    @TaskLocal private static var current: EncodingFailures?

    private var first: (any Error)?

    /// Records an encoding failure, which the enclosing `rejecting(in:)` call then throws. Does nothing outside such a
    /// call.
    package static func report(_ error: any Error) {
        if let current, current.first == nil { current.first = error }
    }

    /// Runs `body`, and throws the first failure that was reported during the call.
    package static func rejecting<Value>(in body: () throws -> Value) throws -> Value {
        let failures = EncodingFailures()
        let value = try $current.withValue(failures, operation: body)
        if let error = failures.first { throw error }
        return value
    }
}
