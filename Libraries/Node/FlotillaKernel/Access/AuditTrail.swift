import FlotillaConsensus
import FlotillaWire

/// An administrative request and its outcome, for the log of the process.
package struct AuditRecord: Equatable, Sendable, CustomStringConvertible {
    enum Outcome: Equatable {
        case pending, succeeded, unknown
        case failed(FlotillaError)
    }

    let caller: Caller
    let type: FrameType
    let cluster: ClusterName?
    /// What the request changes, in words.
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

/// The administrative requests that have no response yet.
struct AuditTrail {
    struct Request: Hashable {
        let link: LinkID
        let correlation: UInt64
    }

    /// A record has less than a kilobyte.
    private static let recordsMax = 4_096
    /// Requests wait for a minute at most, but a request whose connection has closed may never get a response.
    private static let lifetime = Duration.seconds(90)

    private var open: [Request: (record: AuditRecord, until: Instant)] = [:]

    /// Starts to wait for a response.
    ///
    /// - Returns: a record whose outcome can no longer be tracked, if there is one.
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
