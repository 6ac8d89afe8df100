import Synchronization

/// Reports values that could not be encoded while a snapshot was being written.
///
/// `WireCodable.encode(into:)` cannot throw, so a `Codable` value that fails writes an undecodable marker instead. A
/// snapshot with such a marker must be discarded, because the snapshot would replace the only copy of the state.
package final class EncodingFailures: Sendable {
    @TaskLocal private static var current: EncodingFailures?

    private let first = Mutex<(any Error)?>(nil)

    /// Does nothing outside `rejecting(in:)`.
    package static func report(_ error: any Error) { current?.first.withLock { $0 = $0 ?? error } }

    /// Runs `body`, and throws the first failure that was reported during the call.
    static func rejecting<Value>(in body: () throws -> Value) throws -> Value {
        let failures = EncodingFailures()
        let value = try $current.withValue(failures, operation: body)
        if let error = failures.first.withLock({ $0 }) { throw error }
        return value
    }
}
