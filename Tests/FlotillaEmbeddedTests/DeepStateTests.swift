import FlotillaCoding
import FlotillaEmbedded
import Foundation
import Logging
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(2)), .realTime) struct DeepStateTests {
    private struct Post: Codable {
        var replies: [Post] = []
    }

    /// A test state machine whose command replaces its forum thread with nested replies of the given depth.
    private struct Forum: CodableMachine {
        var thread = Post()

        init(configuration: MachineConfiguration) {}

        mutating func apply(_ depth: Int, at context: ApplyContext, effects: inout Effects) {
            thread = (0..<depth).reduce(Post()) { inner, _ in Post(replies: [inner]) }
        }

        func answer(_ query: Nothing, at context: QueryContext) -> Int { thread.replies.count }
    }

    @Test func `snapshots work again once a deeply nested value is deleted, also after a restart`() async throws {
        let directory = NSTemporaryDirectory() + "flotilla-deep-" + UUID().uuidString
        defer { try? FileManager.default.removeItem(atPath: directory) }
        for _ in 0..<2 {
            let logger = Logger(label: "node") { _ in SwiftLogNoOpLogHandler() }
            let store = try StoreService(in: directory, of: Forum.self, logger: logger)
            try await withThrowingTaskGroup(of: Void.self) { group in
                group.addTask { try await store.run() }
                try await store.waitForLeader()
                let forum = store.cluster(of: Forum.self)
                _ = try await forum.process(32, timeout: .seconds(20))
                let error = await #expect(throws: FlotillaError.self) {
                    try await forum.takeSnapshot(timeout: .seconds(20))
                }
                #expect(error?.message.contains("64") == true, "\(String(describing: error))")
                _ = try await forum.process(0, timeout: .seconds(20))
                try await forum.takeSnapshot(timeout: .seconds(20))
                group.cancelAll()
                try await group.waitForAll()
            }
        }
    }
}
