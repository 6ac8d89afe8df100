import FlotillaWire
import Synchronization
import TestSupport
import Testing

@testable import FlotillaArchive

@Suite(.realTime, .serialized) final class RetryingTests {
    private let told = Mutex<[String]>([])

    /// Fails some times in a way, then succeeds. What rests beside tests that compute may rest for minutes.
    private func attempts(
        _ code: FlotillaError.Code, failures: Int, patience: Duration = .seconds(7_200), silence: Duration = .zero
    ) async throws -> Int {
        var count = 0
        let retrying = Retrying(patience: patience, silence: silence) { line in self.told.withLock { $0.append(line) } }
        return try await retrying.run("the tide") {
            count += 1
            if count <= failures { throw FlotillaError(code, "attempt \(count)") }
            return count
        }
    }

    @Test(arguments: [FlotillaError.Code.busy, .unreachable, .timeout, .outcomeUnknown, .noLeader])
    func `what may pass is tried again, and said`(code: FlotillaError.Code) async throws {
        #expect(try await attempts(code, failures: 3) == 4)
        let lines = told.withLock { $0 }
        #expect(lines.count == 3 && lines[0].hasPrefix("waiting for the tide: ") && lines[0].contains("attempt 1"))
    }

    @Test func `nothing is said of what passes soon`() async throws {
        #expect(try await attempts(.busy, failures: 2, silence: .seconds(3_600)) == 3)
        #expect(told.withLock { $0 } == [])
    }

    @Test func `what does not pass, or not in time, is thrown`() async {
        await #expect(throws: FlotillaError.self) { try await attempts(.halted, failures: 1) }
        await #expect(throws: FlotillaError.self) { try await attempts(.busy, failures: .max, patience: .zero) }
    }
}
