import Foundation
import TestSupport
import Testing

/// Tests how the exporter checks its settings.
@Suite(.realProcesses) struct ExporterSettingsTests {
    @Test func `an invalid setting is rejected with its name`() async throws {
        for (flags, name) in [
            (["--listen", "nowhere"], "listen"), (["--timeout", "0"], "timeout"), (["--endpoints", "x"], "endpoints"),
            (["--detail-limit", "many"], "detail-limit"), (["--log-level", "loud"], "log-level"),
        ] {
            let ran = try await run("flotilla-exporter", flags)
            #expect(ran.status == 2 && ran.error.contains("flotilla-exporter: \(name):"), "\(ran.error)")
        }
    }
}
