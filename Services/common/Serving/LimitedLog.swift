import Logging
import NIOCore
import Synchronization

/// Logs failures that any remote host can cause. Warnings beyond 10 per second are only counted and logged at `debug`.
package final class LimitedLog: Sendable {
    private static let warningsPerSecond = 10

    private let logger: Logger
    private let subjects: String
    private let warnings = Atomic(0)

    /// - Parameter subjects: the plural noun for the things that fail.
    package init(_ logger: Logger, of subjects: String) { (self.logger, self.subjects) = (logger, subjects) }

    package func write(_ line: String, at level: Logger.Level, on loop: any EventLoop) {
        let number = level == .warning ? warnings.add(1, ordering: .relaxed).newValue : 0
        logger.log(level: number > Self.warningsPerSecond ? .debug : level, "\(line)")
        guard number == 1 else { return }
        loop.scheduleTask(in: .seconds(1)) { [self] in
            let more = warnings.exchange(0, ordering: .relaxed) - Self.warningsPerSecond
            if more > 0 { logger.warning("\(more) more \(subjects) have failed; log-level debug shows why") }
        }
    }
}
