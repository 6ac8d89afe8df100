import FlotillaCoding
import FlotillaEmbedded
import Foundation
import Logging
import TestSupport
import Testing

/// An earlier release of `Careless`. A node would not create a cluster of `Careless` itself.
private struct Careful: CodableMachine {
    static let registryName = "Careless"
    init(configuration: MachineConfiguration) {}
    func apply(_ nameBytes: Int, at context: ApplyContext, effects: inout Effects) -> Bool { true }
    func answer(_ query: Int, at context: QueryContext) -> Int { query }
}

private struct Careless: CodableMachine {
    static let versions = 0...1
    var deadlines: [UUID: LeaderTime] = [:]
    init(configuration: MachineConfiguration) {}
    func apply(_ nameBytes: Int, at context: ApplyContext, effects: inout Effects) -> Bool {
        effects.setTimer(String(repeating: "t", count: nameBytes), after: .seconds(1))
        effects.call("missing", nameBytes)
        return context.machineVersion == 0
    }
    func answer(_ query: Int, at context: QueryContext) -> Int { query }
}

@Suite(.realTime, .timeLimit(.minutes(1))) struct MachineErrorLogTests {
    @Test func `a node runs a faulty state machine, and logs each mistake once for all clusters`() async throws {
        let directory = NSTemporaryDirectory() + UUID().uuidString
        // Ignore a failure to clean up, because a leftover temporary directory does not affect the result.
        defer { try? FileManager.default.removeItem(atPath: directory) }
        let earlier = try StoreService(in: directory, of: Careful.self)
        try await withThrowingTaskGroup { group in
            group.addTask { try await earlier.run() }
            try await earlier.waitForLeader()
            _ = try await earlier.client.create("other", of: Careful.self)
            group.cancelAll()
        }
        let log = LoggedLines()
        let logger = Logger(label: "node") { _ in LoggedLinesHandler(lines: log, logLevel: .error) }
        let store = try StoreService(in: directory, of: Careless.self, logger: logger)
        try await withThrowingTaskGroup { group in
            group.addTask { try await store.run() }
            try await store.waitForLeader()
            let other = try await store.client.create("other", of: Careless.self)
            #expect(try await store.cluster(of: Careless.self).process(300).reply)
            #expect(try await other.process(4_000).reply)
            group.cancelAll()
        }
        let errors = log.all
        for text in ["ignores `versions`", "ignores `deadlines`", "the limit is 255", "handler 'missing'"] {
            #expect(errors.count { $0.contains(text) } == 1, "\(text) in \(errors)")
        }
    }
}
