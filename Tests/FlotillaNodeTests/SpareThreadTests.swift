import Foundation
import Logging
import Testing

@testable import FlotillaNode

#if os(Linux)
    @Suite struct SpareThreadTests {
        private static func allowedProcessors() -> Substring? {
            let status = try? String(contentsOfFile: "/proc/thread-self/status", encoding: .utf8)
            return status?.split(separator: "\n").first { $0.hasPrefix("Cpus_allowed_list") }
        }

        @Test func `code on the spare thread may use the same processors as its caller`() throws {
            let spare = SpareThread(for: nil, logger: Logger(label: "test"))
            let expected = try #require(Self.allowedProcessors())
            var found: [Substring?] = []
            for _ in 0..<3 { _ = spare.survives({ found.append(Self.allowedProcessors()) }, waiting: {}) }
            #expect(found == [expected, expected, expected])
            #expect(Self.allowedProcessors() == expected)
        }
    }
#endif
