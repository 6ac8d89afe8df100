import Foundation
import Testing

@testable import FlotillaNode

#if os(Linux)
    @Suite struct MachinePoolTests {
        private static func allowedProcessors() -> Substring? {
            let status = try? String(contentsOfFile: "/proc/thread-self/status", encoding: .utf8)
            return status?.split(separator: "\n").first { $0.hasPrefix("Cpus_allowed_list") }
        }

        @Test func `an awaited call may use the same processors as its caller`() throws {
            let pool = MachinePool(idleThreadsMax: 1, handlesTraps: false)
            defer { pool.stop() }
            let expected = try #require(Self.allowedProcessors())
            var found: [Substring?] = []
            for _ in 0..<3 {
                let hasEnded = Monitor(false)
                let call = MachinePool.Call(
                    body: { found.append(Self.allowedProcessors()) }, ended: { _ in hasEnded.withLock { $0 = true } })
                pool.run(call, isAwaited: true)
                hasEnded.wait(until: { $0 }, then: { _ in })
            }
            #expect(found == [expected, expected, expected])
            #expect(Self.allowedProcessors() == expected)
        }
    }
#endif
