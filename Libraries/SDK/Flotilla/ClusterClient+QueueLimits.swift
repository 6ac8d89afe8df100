import FlotillaClient
import FlotillaMachines
import FlotillaWire

extension ClusterClient where Machine == Queue {
    /// Returns the current limits of the queue.
    ///
    /// - Throws: The errors of `query(_:consistency:timeout:)`.
    public func limits(timeout: Duration? = nil) async throws -> Queue.Settings {
        let answer = try await observed(as: "limits").query(.status, timeout: timeout)
        guard case .status(let status) = answer, let limits = status.limits else {
            throw FlotillaError(.internalError, "the queue \(name) has not reported its limits")
        }
        return limits
    }

    /// Changes the limits of a running queue.
    ///
    /// A `nil` argument leaves that limit unchanged. Lowering a limit deletes no messages.
    ///
    /// - Parameters:
    ///   - deliveriesMax: The number of deliveries after which a message becomes a dead letter. It is checked when a
    ///     message returns to the queue.
    ///   - messagesMax: The maximum number of messages, including delayed messages and dead letters.
    ///   - bytesMax: The maximum total size of all messages in bytes.
    ///   - timeout: The time limit for the call, or `nil` for the client's default.
    /// - Throws: `FlotillaError` with `invalidArgument` if a limit is out of range, or with `unsupported` if the queue
    ///   runs state machine version 0. Otherwise, the errors of `process(_:timeout:)`.
    public func changeLimits(
        deliveriesMax: Int? = nil, messagesMax: Int? = nil, bytesMax: Int? = nil, timeout: Duration? = nil
    ) async throws {
        for limit in [deliveriesMax, messagesMax, bytesMax].compactMap(\.self) where limit < 1 {
            throw FlotillaError(.invalidArgument, "the limit \(limit) of a queue: it must be above 0")
        }
        let changes = Queue.LimitChanges(
            deliveriesMax: deliveriesMax.map { UInt32(clamping: $0) }, messagesMax: messagesMax, bytesMax: bytesMax)
        guard changes.arePossible else {
            throw FlotillaError(.invalidArgument, "the queue's message or byte limit is too large")
        }
        _ = try await observed(as: "changeLimits").process(.changeLimits(changes), timeout: timeout)
    }
}
