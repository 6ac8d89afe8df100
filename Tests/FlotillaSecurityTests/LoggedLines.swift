import InMemoryLogging
import Logging
import Testing

/// Captures the log messages of a node or a client.
struct LoggedLines: Sendable {
    private let handler = InMemoryLogHandler()

    var all: [String] { handler.entries.map(\.message.description) }

    var logger: Logger { Logger(label: "test") { _ in handler } }

    /// Waits up to 30 seconds for a log message that contains `words`.
    func wait(for words: String, sourceLocation: SourceLocation = #_sourceLocation) async throws {
        let deadline = ContinuousClock.now + .seconds(30)
        while !all.contains(where: { $0.contains(words) }) {
            try #require(.now < deadline, "no line has '\(words)': \(all)", sourceLocation: sourceLocation)
            try await Task.sleep(for: .milliseconds(10))
        }
    }
}
