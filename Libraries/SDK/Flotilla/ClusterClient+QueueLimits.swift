import FlotillaClient
import FlotillaMachines
import FlotillaWire

extension ClusterClient where Machine == Queue {
    /// The limits of the queue.
    ///
    /// - Throws: `FlotillaError` with `unsupported` from a node of the first release; otherwise as
    ///   `query(_:consistency:timeout:)`.
    public func limits(timeout: Duration? = nil) async throws -> Queue.Settings {
        let answer = try await observed(as: "limits").query(.status, timeout: timeout)
        guard case .status(let status) = answer, let limits = status.limits else {
            throw FlotillaError(
                .unsupported, "the leader of \(name) has an earlier release, which does not report limits")
        }
        return limits
    }

    /// Changes limits of the queue while it runs. What is `nil` stays.
    ///
    /// - Parameters:
    ///   - deliveriesMax: how often a message is delivered before it becomes a dead letter. Counts for a message when it
    ///     comes back.
    ///   - messagesMax: the most messages, including dead letters. None are removed if there are more.
    ///   - bytesMax: the most bytes of all messages. Again, none are removed.
    ///   - timeout: bounds the whole call.
    /// - Throws: `FlotillaError` with `invalidArgument` for a limit that can't be; `unsupported` while not all nodes with a
    ///   member have this release; otherwise as `process(_:timeout:)`.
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
        _ = try await observed(as: "changeLimits").processNew(.changeLimits(changes), timeout: timeout)
    }
}
