import Foundation
import Logging

/// The receiver of a service's log lines. journald reads a line's priority from a prefix such as `<4>`, and removes the
/// prefix. Other receivers get no prefix.
package struct LogDestination: Sendable {
    package static let standardError = LogDestination(STDERR_FILENO, environment: ProcessInfo.processInfo.environment)

    private let isJournal: Bool

    /// Detects whether `descriptor` is connected to journald, by comparing its device and inode with `JOURNAL_STREAM`.
    /// The presence of the variable is not enough, because a process with redirected output inherits the variable too.
    init(_ descriptor: Int32, environment: [String: String]) {
        var file = stat()
        isJournal = fstat(descriptor, &file) == 0 && environment["JOURNAL_STREAM"] == "\(file.st_dev):\(file.st_ino)"
    }

    /// Returns the text that must precede each line of a level.
    package func prefix(for level: Logger.Level) -> String {
        guard isJournal else { return "" }
        return switch level {
        case .critical: "<2>"
        case .error: "<3>"
        case .warning: "<4>"
        case .notice: "<5>"
        case .info: "<6>"
        case .debug, .trace: "<7>"
        }
    }
}
