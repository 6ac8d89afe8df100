import InMemoryLogging
import Logging
import Testing

@testable import FlotillaExporter
@testable import FlotillaServing

/// Tests the log output of the services.
@Suite struct LogTests {
    @Test(arguments: LogFormat.allCases)
    func `control characters in log messages and metadata are escaped`(format: LogFormat) {
        let event = LogEvent(
            level: .error, message: "a\r\nb\u{1B}[2J\u{9B}", metadata: ["key": "c\nd"], source: nil, file: #fileID,
            function: #function, line: #line)
        let line = LineLogHandler(logLevel: .info, format: format, label: "test").line(for: event)
        #expect(line.contains(#"a\r\nb"#) && line.contains(#"c\nd"#))
        #expect(!line.unicodeScalars.contains { $0.properties.generalCategory == .control })
    }

    @Test func `a field's value stays text if it is pasted into a shell with a suggested command`() {
        let handler = LineLogHandler(logLevel: .info, format: .text, label: "test")
        #expect(handler.line(.info, "run", ["a": "kv", "b": "x;reboot"]).hasSuffix(" run a=kv b='x;reboot'"))
    }

    @Test func `a failure is logged only when its cause changes and when it ends`() {
        let log = InMemoryLogHandler()
        var failures = FailureLog(Logger(label: "test") { _ in log })
        for cause in [nil, "refused", "refused", "forbidden", "forbidden", nil, nil, "forbidden"] {
            failures.record([("n1", cause), ("n2", nil)])
        }
        #expect(
            log.entries.map { "\($0.level) \($0.message)" } == [
                "warning the exporter can't get n1: refused", "warning the exporter can't get n1: forbidden",
                "info the exporter gets n1 again", "warning the exporter can't get n1: forbidden",
            ])
    }
}
