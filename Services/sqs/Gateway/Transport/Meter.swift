import FlotillaServing
import Logging
import NIOCore
import NIOHTTP1
import NIOPosix
import Synchronization

/// Records the outcomes of requests in the metrics and in the log.
final class Meter: Sendable {
    private struct Counts {
        /// The usual status codes are exported while they are zero, so that Prometheus sees their first increase.
        var requests: [UInt: UInt64] = [200: 0, 400: 0, 403: 0, 500: 0, 503: 0]
        var durations = DurationHistogram()
        var failedMoves = 0
    }

    let waitingPolls = Atomic(0)
    private let counts = Mutex(Counts())
    private let failures: LimitedLog
    private let instance = UInt64.random(in: 0 ... .max)
    private let lastRequest = Atomic<UInt64>(0)

    init(logger: Logger) { failures = LimitedLog(logger, of: "requests") }

    func nextRequestID() -> String { String(uuid: instance, lastRequest.add(1, ordering: .relaxed).newValue) }

    func count(_ status: HTTPResponseStatus, duration: TimeAmount?) {
        counts.withLock { counts in
            counts.requests[status.code, default: 0] += 1
            if let duration { counts.durations.record(seconds: Double(duration.nanoseconds) / 1e9) }
        }
    }

    func log(_ error: SQSError, of action: Action?, on loop: any EventLoop) {
        // The message of a client's error can quote the request, which may contain secrets.
        let reason = error.isSendersFault && error.kind != .accessDenied ? error.kind.code : error.message
        let level: Logger.Level = error.kind.status == .badRequest ? .debug : .warning
        failures.write("\(action?.rawValue ?? "a request") has failed: \(reason)", at: level, on: loop)
    }

    func recordFailedMove(from cluster: some CustomStringConvertible, _ error: SQSError) {
        counts.withLock { $0.failedMoves += 1 }
        failures.write(
            "the dead letters of \(cluster) stay in that queue for now: \(error.message)", at: .warning,
            on: MultiThreadedEventLoopGroup.singleton.any())
    }

    func write(into text: inout MetricsText) {
        let counts = counts.withLock { $0 }
        for (code, count) in counts.requests.sorted(by: <) {
            text.add(
                "flotilla_sqs_requests_total", .counter, "Requests that have ended, by HTTP status code.",
                [("code", "\(code)")], Double(count))
        }
        counts.durations.write(
            into: &text, as: "flotilla_sqs_request_seconds", help: "Duration of requests, without ReceiveMessage.")
        text.add(
            "flotilla_sqs_waiting_polls", .gauge, "Long polls that wait for a message.", [],
            Double(waitingPolls.load(ordering: .relaxed)))
        text.add(
            "flotilla_sqs_dead_letter_failures_total", .counter,
            "Failed attempts to move messages to a dead-letter queue.", [], Double(counts.failedMoves))
    }
}
