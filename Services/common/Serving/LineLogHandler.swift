import FlotillaText
import FlotillaWire
import Foundation
import Logging

/// The format of a service's log lines.
package enum LogFormat: String, CaseIterable, Sendable {
    case text
    case json

    /// Formats a line for standard error that is written without a logger, such as the reason why a service can't
    /// start.
    package func reportLine(_ text: String, _ level: Logger.Level, of program: VariableReader) -> String {
        let handler = LineLogHandler(logLevel: level, format: self, label: program.rawValue)
        return LogDestination.standardError.prefix(for: level)
            + (self == .json ? handler.line(level, text) : VisibleText.line(text))
    }
}

/// A log handler that writes each message to standard error as one line of text or JSON.
package struct LineLogHandler: LogHandler {
    package var logLevel: Logger.Level
    package var metadata: Logger.Metadata = [:]
    private let format: LogFormat
    private let label: String

    package init(logLevel: Logger.Level, format: LogFormat, label: String) {
        self.logLevel = logLevel
        self.format = format
        self.label = label
    }

    package subscript(metadataKey key: String) -> Logger.Metadata.Value? {
        get { metadata[key] }
        set { metadata[key] = newValue }
    }

    package func log(event: LogEvent) {
        LineWriter.standardError.write(LogDestination.standardError.prefix(for: event.level) + line(for: event))
    }

    /// Formats an event as a single line, even if its message has control characters.
    func line(for event: LogEvent) -> String { line(event.level, "\(event.message)", event.metadata ?? [:]) }

    func line(_ level: Logger.Level, _ message: String, _ added: Logger.Metadata = [:]) -> String {
        let own = metadata.merging(added) { _, new in new }
        let pairs = own.sorted { $0.key < $1.key }.map { ($0.key, "\($0.value)") }
        let time = Date.now.formatted(Date.ISO8601FormatStyle(includingFractionalSeconds: true))
        return switch format {
        case .text: text(level, message, pairs, time)
        case .json: json(level, message, pairs, time)
        }
    }

    private func text(_ level: Logger.Level, _ message: String, _ pairs: [(String, String)], _ time: String) -> String {
        // A user who copies a suggested command up to the end of the line also copies these values.
        let rest = pairs.map { " \($0.0)=\(SuggestedCommand.quoted($0.1))" }.joined()
        return VisibleText.line("\(time) \(level) \(message)\(rest)")
    }

    private func json(_ level: Logger.Level, _ message: String, _ pairs: [(String, String)], _ time: String) -> String {
        var object = Dictionary(pairs) { first, _ in first }
        object["time"] = time
        object["level"] = level.rawValue
        object["message"] = message
        object["logger"] = label
        let encoder = JSONEncoder()
        encoder.outputFormatting = [.sortedKeys, .withoutEscapingSlashes]
        guard let data = try? encoder.encode(object) else { return text(level, message, pairs, time) }
        return String(decoding: VisibleText.json(Array(data)), as: UTF8.self)
    }
}
