import Foundation
import Testing

/// Schedules tests that depend on real clocks and sockets.
///
/// `swift test` starts all tests at the same time, so these tests would miss their deadlines while they wait for a
/// thread. With this trait, a test first waits for its turn. The wait does not count against the test's time limit.
package struct RealTimeTrait: SuiteTrait, TestTrait, TestScoping {
    /// The maximum number of tests with a fleet of processes that run concurrently. With more fleets, nodes miss their
    /// deadlines.
    fileprivate static let capacity: Int = ProcessInfo.processInfo.activeProcessorCount * (isOptimisedBuild ? 5 : 1)
    private static let semaphore = WeightedSemaphore(capacity: capacity)

    /// Finishes when the unit tests of this process no longer fill the thread pool. Swift Testing does not report which
    /// tests are running, so the task measures how late it is woken.
    private static let responsiveThreadPool = Task<Void, any Error>.detached {
        var punctualWakeUps = 0
        while punctualWakeUps < 10 {
            let elapsed = try await ContinuousClock().measure { try await Task.sleep(for: .milliseconds(20)) }
            punctualWakeUps = elapsed < .milliseconds(200) ? punctualWakeUps + 1 : 0
        }
    }

    fileprivate let share: Int
    package var isRecursive: Bool { true }

    package func scopeProvider(for test: Test, testCase: Test.Case?) -> Self? {
        // Provide the scope for the whole test function instead of each test case, because waiting in a test case's
        // scope would count against the time limit.
        test.isSuite || testCase != nil ? nil : self
    }

    package func provideScope(
        for test: Test, testCase: Test.Case?, performing function: @Sendable () async throws -> Void
    ) async throws {
        try await Self.responsiveThreadPool.value
        await Self.semaphore.acquire(share)
        var failure: (any Error)?
        do { try await function() } catch { failure = error }
        await Self.semaphore.release(share)
        if let failure { throw failure }
    }
}

extension Trait where Self == RealTimeTrait {
    /// The trait for a top-level suite with deadlines in the test process. Each of its tests runs without any other
    /// real-time test in parallel.
    package static var realTime: Self { Self(share: Self.capacity) }

    /// The trait for a top-level suite whose tests start a small fleet of processes. Several such tests run at the same
    /// time.
    package static var realProcesses: Self { Self(share: 1) }
}
