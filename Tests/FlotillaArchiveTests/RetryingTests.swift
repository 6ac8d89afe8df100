import FlotillaWire
import Synchronization
import TestSupport
import Testing

@testable import FlotillaArchive

@Suite(.realTime, .serialized) final class RetryingTests {
    private let told = Mutex<[String]>([])

    /// Retries an operation that fails `failures` times with `code` and then succeeds, and returns the number of
    /// attempts. The default `timeout` is long, because a sleep can take minutes while CPU-heavy tests run in
    /// parallel.
    private func attempts(
        _ code: FlotillaError.Code, failures: Int, timeout: Duration = .seconds(7_200), silence: Duration = .zero
    ) async throws -> Int {
        var count = 0
        let retrying = Retrying(timeout: timeout, silence: silence) { line in self.told.withLock { $0.append(line) } }
        return try await retrying.run("the tide") {
            count += 1
            if count <= failures { throw FlotillaError(code, "attempt \(count)") }
            return count
        }
    }

    @Test(arguments: [FlotillaError.Code.busy, .unreachable, .timeout, .outcomeUnknown, .noLeader])
    func `a temporary error is retried and reported`(code: FlotillaError.Code) async throws {
        #expect(try await attempts(code, failures: 3) == 4)
        let lines = told.withLock { $0 }
        #expect(lines.count == 3 && lines[0].hasPrefix("waiting for the tide: ") && lines[0].contains("attempt 1"))
    }

    @Test func `a temporary error that ends quickly is not reported`() async throws {
        #expect(try await attempts(.busy, failures: 2, silence: .seconds(3_600)) == 3)
        #expect(told.withLock { $0 } == [])
    }

    @Test func `a permanent error is thrown, as is a temporary error after the time limit`() async {
        await #expect(throws: FlotillaError.self) { try await attempts(.halted, failures: 1) }
        await #expect(throws: FlotillaError.self) { try await attempts(.busy, failures: .max, timeout: .zero) }
    }
}
