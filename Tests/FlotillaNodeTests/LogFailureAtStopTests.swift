import FlotillaClient
import FlotillaMachine
import FlotillaNode
import FlotillaStorage
import FlotillaWire
import Foundation
import TestSupport
import Testing

/// Tests a node whose last writes to the write-ahead log fail during its shutdown.
@Suite(.timeLimit(.minutes(1)), .realTime, .requiresLinux) struct LogFailureAtStopTests {
    private let path = NSTemporaryDirectory() + "flotilla-late-failure-" + UUID().uuidString

    private struct Sum: StateMachine {
        var sum: Int64 = 0

        init(configuration: MachineConfiguration) {}

        mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
            sum += command
            return sum
        }

        func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }
    }

    /// Makes all further writes to the open write-ahead log files fail, by replacing their descriptors with a read-only
    /// descriptor.
    private func refuseWrites() throws {
        let names = try FileManager.default.contentsOfDirectory(atPath: "/proc/self/fd")
        let unwritable = open("/dev/null", O_RDONLY | O_CLOEXEC)
        defer { close(unwritable) }
        for file in names.compactMap({ Int32($0) }) {
            let target = try? FileManager.default.destinationOfSymbolicLink(atPath: "/proc/self/fd/\(file)")
            if target?.hasPrefix("\(path)/wal/") == true { try #require(dup2(unwritable, file) == file) }
        }
    }

    @Test func `a node reports a write-ahead log failure that occurs during its shutdown`() async throws {
        defer { try? FileManager.default.removeItem(atPath: path) }
        var machines = MachineRegistry()
        machines.register(Sum.self, as: "sum")
        let node = try EmbeddedNode.make("n1", in: path, machines: machines)
        let running = Task { try await node.run() }
        let client = try await FlotillaClient.connect(to: [try await node.address()])
        let name = try ClusterName("c")
        _ = try await client.startCluster(name, machine: "sum", nodes: [node.configuration.name])
        // Apply a command so that the shutdown has something to write. The node records its applied index once a
        // second, and when it stops.
        _ = try await client.cluster(name, running: "sum", of: Sum.self).process(1)
        try refuseWrites()
        running.cancel()
        await #expect(throws: StorageError.self) { try await running.value }
        await client.shutdown()
    }
}
