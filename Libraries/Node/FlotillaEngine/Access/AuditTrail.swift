import FlotillaConsensus
import FlotillaWire

/// An administrative request and its outcome, as written to the node's log output.
package struct AuditRecord: Equatable, Sendable, CustomStringConvertible {
    enum Outcome: Equatable {
        case pending, succeeded, unknown
        case failed(FlotillaError)
    }

    let caller: Caller
    let type: FrameType
    let cluster: ClusterName?
    /// A human-readable description of the change that the request asks for.
    let action: String
    var outcome = Outcome.pending

    package var description: String {
        let result =
            switch outcome {
            case .pending: "in progress"
            case .succeeded: "succeeded"
            case .unknown: "outcome unknown"
            case .failed(let error) where [.outcomeUnknown, .timeout].contains(error.code):
                "outcome unknown: \(error.message)"
            case .failed(let error): "failed: \(error.message)"
            }
        return "\(caller) asks for \(type)\(cluster.map { " of cluster \($0)" } ?? "") (\(action)): \(result)"
    }
}

/// Tracks administrative requests until the node responds to them, so that their outcomes can be logged.
struct AuditTrail {
    struct Request: Hashable {
        let link: LinkID
        let correlation: UInt64
    }

    /// The maximum number of tracked requests. Each record uses less than a kilobyte.
    private static let recordsMax = 4_096
    /// How long a request is tracked. Requests time out within a minute, but a request whose connection has closed may
    /// never get a response.
    private static let lifetime = Duration.seconds(90)

    private var open: [Request: (record: AuditRecord, until: Instant)] = [:]

    /// Starts to track `request` until its response is sent.
    ///
    /// - Returns: a record whose outcome can no longer be tracked: `record` itself if too many requests are tracked, or
    ///   the record of an earlier request with the same connection and correlation ID. Otherwise `nil`.
    mutating func begin(_ request: Request, _ record: AuditRecord, at now: Instant) -> AuditRecord? {
        var dropped: AuditRecord? = record
        if open.count < Self.recordsMax {
            dropped = open.updateValue((record, now + Self.lifetime), forKey: request)?.record
        }
        dropped?.outcome = .unknown
        return dropped
    }

    func isOpen(_ request: Request) -> Bool { open[request] != nil }

    mutating func end(_ request: Request, with response: ClientResponse) -> AuditRecord? {
        guard !open.isEmpty, var record = open.removeValue(forKey: request)?.record else { return nil }
        record.outcome = if case .error(let error) = response { .failed(error) } else { .succeeded }
        return record
    }

    mutating func removeExpired(at now: Instant) -> [AuditRecord] {
        open.filter { $0.value.until <= now }.map { request, value in
            open[request] = nil
            var record = value.record
            record.outcome = .unknown
            return record
        }
    }
}
