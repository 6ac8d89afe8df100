import FlotillaClient
import FlotillaKernel
import FlotillaMachine
import FlotillaNode
import FlotillaStorage
import FlotillaWire
import Foundation
import Glibc
import NIOCore
import TestSupport
import Testing

/// The disk begins to hang just before a node is stopped.
@Suite(.timeLimit(.minutes(2)), .realTime) struct HungDiskStopTests {
    private let path = NSTemporaryDirectory() + "flotilla-hung-" + UUID().uuidString

    /// Holds up every thread that opens a file, as a disk that hangs would.
    ///
    /// That is what Linux does with a file that has a lease: it first waits until the holder gives the lease back, for
    /// up to 45 seconds.
    private struct Lease {
        // From `fcntl.h`, which shows them to GNU sources only.
        private static let setSignal: Int32 = 10
        private static let setLease: Int32 = 1_024
        private static let getLease: Int32 = 1_025
        private static let exclusive: Int32 = 1

        private let file: Int32

        /// Takes the lease as soon as the file exists and nobody has it open.
        init(on path: String) async throws {
            var file: Int32 = -1
            while file < 0 {
                file = open(path, O_RDONLY | O_CLOEXEC)
                // The system tells the holder by a signal that somebody waits. This one ends no process.
                if file >= 0, fcntl(file, Self.setSignal, SIGURG) == 0,
                    fcntl(file, Self.setLease, Self.exclusive) == 0
                {
                    break
                }
                let reason = errno
                if file >= 0 { close(file) }
                file = -1
                try #require(reason == ENOENT || reason == EAGAIN, "no lease on \(path): error \(reason)")
                try await Task.sleep(for: .milliseconds(5))
            }
            self.file = file
        }

        /// Waits until the lease holds somebody up.
        func hasEffect() async throws {
            while fcntl(file, Self.getLease) == Self.exclusive { try await Task.sleep(for: .milliseconds(5)) }
        }

        func end() { close(file) }
    }

    /// A sum that has snapshots.
    private struct Sum: StateMachine {
        var sum: Int64 = 0

        init(configuration: MachineConfiguration) {}

        mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 {
            sum += command
            return sum
        }

        func answer(_ query: Nothing, at context: QueryContext) -> Int64 { sum }

        func snapshot() -> StateSnapshot? {
            StateSnapshot(from: Optional(sum)) { rest in
                guard let sum = rest else { return nil }
                rest = nil
                var piece = ByteBuffer()
                sum.encode(into: &piece)
                return piece
            }
        }

        mutating func restore(_ piece: ByteBuffer) throws(WireError) { sum = try Int64(wholePiece: piece) }
    }

    /// A node whose log's disk counts as hung after three seconds, and that of its jobs after nine.
    private func node() throws -> FlotillaNode {
        var machines = MachineRegistry()
        machines.register(Sum.self, as: "sum")
        return try EmbeddedNode.make("n1", in: path, machines: machines) { configuration in
            configuration.kernel.diskHangLimit = .seconds(3)
            configuration.kernel.commandBytes = 10_000
            configuration.walFileBytes = 1 << 20
        }
    }

    /// Ends the node while the lease holds up one of its threads.
    private func expectEnd(of running: Task<Void, any Error>, naming directory: String, _ lease: Lease) async throws {
        try await lease.hasEffect()
        running.cancel()
        let error = await #expect(throws: StorageError.self) { try await running.value }
        #expect(error?.code == .hung)
        #expect(error?.message.contains("\(directory):") == true, "\(error?.message ?? "it ended as if all was well")")
        // First the files, since the thread that was held up goes on with them.
        try FileManager.default.removeItem(atPath: path)
        lease.end()
    }

    @Test func `a node ends although its log can't be written`() async throws {
        let node = try node()
        let running = Task { try await node.run() }
        let client = try await FlotillaClient.connect(to: [try await node.address()])
        let lease = try await Lease(on: "\(path)/wal/0000000000000001.wal")
        let nodes = [node.configuration.name]
        let start = Task { try await client.startCluster(try ClusterName("sum"), machine: "sum", nodes: nodes) }
        try await expectEnd(of: running, naming: "\(path)/wal", lease)
        await client.shutdown()
        _ = await start.result
    }

    @Test func `a node ends although a job can't read its file`() async throws {
        let node = try node()
        let running = Task { try await node.run() }
        let address = try await node.address()
        let client = try await FlotillaClient.connect(to: [address])
        let name = try ClusterName("sum")
        _ = try await client.startCluster(name, machine: "sum", nodes: [node.configuration.name])
        let cluster = client.cluster(name, of: Sum.self)
        _ = try await cluster.process(1)
        try await cluster.takeSnapshot()
        let member = try #require(try await cluster.members().configuration.members.first)
        let directory = "\(path)/servers/\(member.uid)"
        let names = try FileManager.default.contentsOfDirectory(atPath: directory)
        let lease = try await Lease(on: "\(directory)/\(try #require(names.first { $0.hasSuffix(".snap") }))")
        let place = ServerPlace(id: member.id, uid: member.uid, address: address)
        let read = Task { try await client.readSnapshot(nil, at: .file(offset: 0), of: place) }
        try await expectEnd(of: running, naming: path, lease)
        await client.shutdown()
        _ = await read.result
    }
}
