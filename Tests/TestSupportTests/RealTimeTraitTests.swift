import Synchronization
import TestSupport
import Testing

@Suite(.realTime) struct RealTimeTraitTests {
    private static let running = Atomic(0)

    private func mostTestsRunning() async -> Int {
        var most = Self.running.add(1, ordering: .sequentiallyConsistent).newValue
        for _ in 0..<1_000 {
            await Task.yield()
            most = max(most, Self.running.load(ordering: .sequentiallyConsistent))
        }
        Self.running.subtract(1, ordering: .sequentiallyConsistent)
        return most
    }

    @Test func `a real-time test runs alone`() async { #expect(await mostTestsRunning() == 1) }

    @Test func `a second real-time test runs alone too`() async { #expect(await mostTestsRunning() == 1) }
}
