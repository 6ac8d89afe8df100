import FlotillaCommandLine
import TestSupport
import Testing

@testable import FlotillaControl

@Suite(.timeLimit(.minutes(1)), .realTime) struct LeaseWatchTests {
    @Test func `a command is killed a second before a long lease ends`() async throws {
        let end = ContinuousClock.now + .seconds(600)
        var watch = LeaseWatch { end }
        let deadline = try await watch.nextDeadline()
        #expect(deadline.terminate == end - .seconds(2) && deadline.kill == end - .seconds(1))
    }

    @Test func `the deadline does not move while the lease is not renewed`() async throws {
        let end = ContinuousClock.now + .seconds(9)
        var watch = LeaseWatch { end }
        let (first, second) = (try await watch.nextDeadline(), try await watch.nextDeadline())
        #expect(first.kill == second.kill && first.terminate < first.kill && first.kill < end)
    }

    @Test func `there is no deadline without a session`() async {
        let task = Task {
            var watch = LeaseWatch { nil }
            return try await watch.nextDeadline()
        }
        task.cancel()
        await #expect(throws: CancellationError.self) { try await task.value }
    }
}
