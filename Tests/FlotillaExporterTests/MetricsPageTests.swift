import Foundation
import Testing

@testable import FlotillaExporter

/// Checks that `docs/reference/metrics.md` agrees with the code.
@Suite struct MetricsPageTests {
    private static let page = URL(fileURLWithPath: #filePath)
        .deletingLastPathComponent().deletingLastPathComponent().deletingLastPathComponent()
        .appending(path: "docs/reference/metrics.md")

    @Test func `the metrics reference documents every metric that has a help text`() throws {
        let text = try String(contentsOf: Self.page, encoding: .utf8)
        let documented = Set(text.matches(of: /`(flotilla_[a-z_]+)`/).map { String($0.output.1) })
        for name in MetricHelp.names {
            let name = name.replacing("_nanoseconds", with: "_seconds")
            let names = ["flotilla_", "flotilla_server_", "flotilla_peer_"].map { $0 + name }
            #expect(!documented.isDisjoint(with: names), "\(name) is not on the page")
        }
    }
}
