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
    ///     message returns to the queue. Pass `.max` for no limit.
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

    /// Returns the maximum age of messages, the deduplication window and the labels of the queue.
    ///
    /// - Throws: The errors of `query(_:consistency:timeout:)`.
    public func options(timeout: Duration? = nil) async throws -> Queue.Options {
        guard case .options(let options) = try await observed(as: "options").query(.options, timeout: timeout) else {
            throw unexpectedResult
        }
        return options
    }

    /// Changes the options of a running queue. A `nil` argument leaves that option unchanged.
    ///
    /// - Parameters:
    ///   - maximumAge: The age at which the queue deletes a message in any state, or zero to keep messages of any age.
    ///   - deduplicationWindow: How long the queue remembers a deduplication key, or zero for the last 16,384 keys.
    ///   - labels: Texts to store with the queue. A `nil` value removes a label.
    ///   - timeout: The time limit for the call, or `nil` for the client's default.
    /// - Throws: `FlotillaError` with `invalidArgument` if a time is negative or the labels exceed their limits, or
    ///   with `unsupported` if the queue runs a state machine version below 4. Otherwise, the errors of
    ///   `process(_:timeout:)`.
    public func changeOptions(
        maximumAge: Duration? = nil, deduplicationWindow: Duration? = nil, labels: [String: String?] = [:],
        timeout: Duration? = nil
    ) async throws {
        guard min(maximumAge ?? .zero, deduplicationWindow ?? .zero) >= .zero else {
            throw FlotillaError(.invalidArgument, "a queue's maximum age and deduplication window must not be negative")
        }
        let changes = Queue.OptionChanges(
            maximumAgeMilliseconds: maximumAge.map(Queue.milliseconds(of:)),
            deduplicationMilliseconds: deduplicationWindow.map(Queue.milliseconds(of:)), labels: labels)
        let tooMany = FlotillaError(.invalidArgument, "a queue can have 128 labels, with 64 KiB in total")
        guard labels.count <= Queue.Options.labelsMax else { throw tooMany }
        let reply = try await observed(as: "changeOptions").process(.changeOptions(changes), timeout: timeout).reply
        if reply == .full { throw tooMany }
    }
}
