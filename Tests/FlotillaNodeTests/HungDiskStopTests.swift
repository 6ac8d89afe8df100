import FlotillaClient
import FlotillaKernel
import FlotillaMachine
import FlotillaNode
import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore
import TestSupport
import Testing

/// Tests the shutdown of a node whose disk begins to hang just before the node is stopped.
@Suite(.timeLimit(.minutes(2)), .realTime, .requiresLinux) struct HungDiskStopTests {
    private let path = NSTemporaryDirectory() + "flotilla-hung-" + UUID().uuidString

    /// Simulates a hung disk by blocking every thread that opens a given file.
    ///
    /// The type takes a Linux file lease. Opening a leased file blocks until the holder releases the lease, for up to
    /// 45 seconds.
    private struct Lease {
        // These constants are copied from `fcntl.h`, which defines them only with `_GNU_SOURCE`.
        private static let setSignal: Int32 = 10
        private static let setLease: Int32 = 1_024
        private static let getLease: Int32 = 1_025
        private static let exclusive: Int32 = 1

        private let file: Int32

        /// Takes the lease as soon as the file exists and is not open elsewhere.
        init(on path: String) async throws {
            var file: Int32 = -1
            while file < 0 {
                file = open(path, O_RDONLY | O_CLOEXEC)
                // Linux signals the lease holder when an open blocks. Use `SIGURG`, which does not terminate the
                // process.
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

        /// Waits until the lease is blocking a thread that tries to open the file.
        func hasEffect() async throws {
            while fcntl(file, Self.getLease) == Self.exclusive { try await Task.sleep(for: .milliseconds(5)) }
        }

        func end() { close(file) }
    }

    /// A state machine that adds up its commands and supports snapshots.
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

    /// Creates a node that considers its write-ahead log hung after three seconds, and its background jobs after nine
    /// seconds.
    private func node() throws -> FlotillaNode {
        var machines = MachineRegistry()
        machines.register(Sum.self, as: "sum")
        return try EmbeddedNode.make("n1", in: path, machines: machines) { configuration in
            configuration.kernel.diskHangLimit = .seconds(3)
            configuration.kernel.commandBytes = 10_000
            configuration.walFileBytes = 1 << 20
        }
    }

    /// Stops the node while the lease blocks one of its threads, and expects a `hung` error that names `directory`.
    private func expectEnd(of running: Task<Void, any Error>, naming directory: String, _ lease: Lease) async throws {
        try await lease.hasEffect()
        running.cancel()
        let error = await #expect(throws: StorageError.self) { try await running.value }
        #expect(error?.code == .hung)
        #expect(error?.message.contains("\(directory):") == true, "\(error?.message ?? "it ended as if all was well")")
        // Delete the files before releasing the lease, because the blocked thread would otherwise continue to use them.
        try FileManager.default.removeItem(atPath: path)
        lease.end()
    }

    @Test func `a node stops with an error even if opening a write-ahead log file hangs`() async throws {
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

    @Test func `a node stops with an error even if a background job hangs while reading a file`() async throws {
        let node = try node()
        let running = Task { try await node.run() }
        let address = try await node.address()
        let client = try await FlotillaClient.connect(to: [address])
        let name = try ClusterName("sum")
        _ = try await client.startCluster(name, machine: "sum", nodes: [node.configuration.name])
        let cluster = client.cluster(name, running: "sum", of: Sum.self)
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
