import FlotillaEmbedded
import Foundation
import Logging
import Testing

@testable import Hall

/// Nodes that begin alone, on ports that the system chooses.
@Suite(.serialized, .timeLimit(.minutes(2))) struct SingleNodeTests {
    private let directory = NSTemporaryDirectory() + "flotilla-single-" + UUID().uuidString
    private let logger = Logger(label: "node") { _ in SwiftLogNoOpLogHandler() }

    private func running(_ store: StoreService, _ body: () async throws -> Void) async throws {
        try await withThrowingTaskGroup(of: Void.self) { group in
            group.addTask { try await store.run() }
            try await store.waitForLeader()
            try await body()
            group.cancelAll()
            try await group.waitForAll()
        }
    }

    @Test func `a store of one's own machine needs only a directory, and opens again on another port`() async throws {
        defer { try? FileManager.default.removeItem(atPath: directory) }
        var members: Set<ServerID> = []
        for _ in 0..<2 {
            let store = try StoreService(in: directory, of: Seats.self, logger: logger)
            try await running(store) {
                #expect(try await store.address().port > 0)
                #expect(try await store.cluster(of: Seats.self).location().machine == "Seats")
                let other = try await store.client.create("other", of: Seats.self, timeout: .seconds(20))
                #expect(try await other.location().machine == "Seats")
                members.formUnion(try await store.members())
            }
        }
        #expect(members.count == 1)
    }

    @Test func `a node joins another, leaves it by a reset, and joins again`() async throws {
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let first = try StoreService(in: "\(directory)/1", logger: logger)
        let second = try StoreService(in: "\(directory)/2", logger: logger)
        try await running(first) {
            try await first.put("a", "1")
            try await running(second) {
                for _ in 0..<2 {
                    try await second.join("\(try await first.address())", timeout: .seconds(20))
                    #expect(try await second.get("a") == "1")
                    #expect(try await second.nodes(timeout: .seconds(20)).count == 2)
                    try await second.reset(timeout: .seconds(20))
                    #expect(try await first.nodes(timeout: .seconds(20)) == [first.node.configuration.name])
                }
            }
        }
    }

    @Test func `port 0 is refused among several nodes`() {
        #expect(throws: FlotillaError.self) {
            try StoreService(at: "127.0.0.1:0", among: ["127.0.0.1:0", "127.0.0.1:7401"], in: directory)
        }
    }
}
