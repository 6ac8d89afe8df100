import Logging
import NIOCore
import Synchronization

/// Logs why connections were closed. Any remote host can cause such warnings, so warnings beyond 10 per second are only
/// counted and logged at `debug`.
final class ClosingLog: Sendable {
    private static let warningsPerSecond = 10

    private let logger: Logger
    private let warnings = Atomic(0)

    init(_ logger: Logger) { self.logger = logger }

    func write(_ line: String, at level: Logger.Level, on loop: any EventLoop) {
        let number = level == .warning ? warnings.add(1, ordering: .relaxed).newValue : 0
        logger.log(level: number > Self.warningsPerSecond ? .debug : level, "\(line)")
        guard number == 1 else { return }
        loop.scheduleTask(in: .seconds(1)) { [self] in
            let more = warnings.exchange(0, ordering: .relaxed) - Self.warningsPerSecond
            if more > 0 { logger.warning("\(more) more connections have failed; log-level debug shows why") }
        }
    }
}
