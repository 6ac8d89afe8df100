import FlotillaCoding
import FlotillaEmbedded
import Foundation
import Logging
import TestSupport
import Testing

@testable import Hall

/// Tests embedded nodes that start as single-node stores, on ports that the system chooses.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct SingleNodeTests {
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

    @Test func `a store with a custom state machine needs only a directory, and reopens on a new port`() async throws {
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

    @Test func `the service's client uses the given configuration, with the embedded node as its home`() async throws {
        var settings = ClientConfiguration()
        settings.timeout = .seconds(42)
        let store = try StoreService(in: directory, of: Seats.self, logger: logger, client: settings)
        #expect(
            store.client.configuration.timeout == .seconds(42)
                && store.client.configuration.home == store.node.configuration.name)
        await store.client.shutdown()
    }

    /// A namespace for a later version of the `Seats` state machine, which has the same name but fewer fields.
    private enum Next {
        struct Seats: CodableMachine {
            var sold: [String: String] = [:]
            static var droppedFields: Set<String> { ["deadlines"] }
            init(configuration: MachineConfiguration) {}
            mutating func apply(_ command: Int, at context: ApplyContext, effects: inout Effects) {}
            func answer(_ query: Nothing, at context: QueryContext) -> Int { 0 }
        }

    }

    @Test func `a store cannot be created with two state machines of the same name`() {
        #expect(throws: FlotillaError.self) {
            try StoreService(in: directory, of: Seats.self, machines: .shipped(and: Next.Seats.self))
        }
    }

    @Test func `a snapshot with an unknown field is loaded, and the field is logged and counted`() async throws {
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let old = try StoreService(in: directory, of: Seats.self, logger: logger)
        try await running(old) { _ = try await old.cluster(of: Seats.self).takeSnapshot(timeout: .seconds(20)) }
        let log = LoggedLines()
        let new = try StoreService(
            in: directory, of: Next.Seats.self, logger: Logger(label: "") { _ in LoggedLinesHandler(lines: log) })
        try await running(new) {
            #expect(try await new.cluster(of: Next.Seats.self).query(Nothing()) == 0)
            let values = try await new.client.overview().servers.flatMap(\.values)
            #expect(values.contains(NamedValue("unknown_fields_total", 1)) && log.contain("without the field 'held',"))
        }
    }

    @Test func `a node can join another node's store, leave it with reset, and join again`() async throws {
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

    @Test func `port 0 is rejected for a store with several nodes`() {
        #expect(throws: FlotillaError.self) {
            try StoreService(at: "127.0.0.1:0", among: ["127.0.0.1:0", "127.0.0.1:7401"], in: directory)
        }
    }
}
