import Dispatch
import Foundation
import TestSupport
import Testing

@testable import FlotillaArchive

@Suite(.realTime) struct WaitingTests {
    /// If the waits blocked the cooperative thread pool, no thread would be left for the task that signals them.
    @Test func `blocking archive reads and writes do not block other tasks`() async throws {
        let shelf = try Shelf()
        let (database, isOver) = (shelf.database, DispatchSemaphore(value: 0))
        let waits = ProcessInfo.processInfo.activeProcessorCount * 2
        try await withThrowingTaskGroup(of: DispatchTimeoutResult.self) { group in
            for number in 0..<waits {
                group.addTask {
                    number % 2 == 0
                        ? try await database.writing { _ in isOver.wait(timeout: .now() + 60) }
                        : try await database.reading { _ in isOver.wait(timeout: .now() + 60) }
                }
            }
            group.addTask {
                for _ in 0..<waits { isOver.signal() }
                return .success
            }
            for try await result in group { #expect(result == .success) }
        }
    }
}
