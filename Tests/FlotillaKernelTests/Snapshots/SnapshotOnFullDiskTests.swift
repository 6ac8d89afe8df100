import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// A node was restarted before one of its servers had removed the files that its newest snapshot makes unnecessary. Now
/// the disk has no room for the next snapshot.
@Suite struct SnapshotOnFullDiskTests {
    private let fleet: KernelFleet
    private let node: KernelFleet.Node
    private let server: HostedServer
    private let client: TestClient

    init() throws {
        fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        node = fleet[1]
        server = try #require(fleet.server("c", on: 1))
        client = fleet.client(of: node)
        for _ in 0..<8 { _ = client.add(1, to: server.uid) }
        // As after a restart.
        let newest = Samples.snapshot(of: server.uid, 5)
        for file in [Samples.snapshot(of: server.uid, 3), newest] { server.log.addWritten(file) }
        server.log.raiseFloor(to: newest)
        server.log.compaction.request()
        node.jobs = []
    }

    /// Ends the only job that writes a snapshot, because the disk is full.
    private func failForDiskSpace() throws {
        let job = try #require(
            node.jobs.first { job in
                switch job.work {
                case .snapshot, .writeChunk: true
                default: false
                }
            })
        node.jobs = []
        let error = StorageError(FileSystemError(operation: "write", path: "/servers/a", errno: 28))
        node.kernel.jobEnded(StorageOutcome(number: job.number, server: server.uid, result: .failure(error)))
        fleet.run(milliseconds: 1_100)
        #expect(node.failure == nil)
    }

    private var removesSnapshots: Bool {
        node.jobs.contains { if case .removeSnapshots = $0.work { true } else { false } }
    }

    private var compacts: Bool { node.jobs.contains { if case .compact = $0.work { true } else { false } } }

    @Test(arguments: [false, true])
    func `unneeded files make way for a snapshot that is received`(hasSegments: Bool) throws {
        if hasSegments { server.log.simulateCompaction(into: Samples.segment(of: server.uid, 1...5)) }
        node.kernel.simulateTransfer(
            of: SnapshotName(index: 20, term: 1), from: server.uid, to: server, awaiting: .file(offset: 0))
        node.kernel.logs.writeChunk(.file(bytes: ByteBuffer(string: "a part"), length: 1_000), for: server)
        fleet.settle()
        try failForDiskSpace()
        #expect(server.log.incoming == nil)
        #expect(removesSnapshots)
        #expect(compacts == hasSegments)
    }

    @Test func `an unneeded snapshot makes way for the server's next one`() throws {
        client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        fleet.settle()
        try failForDiskSpace()
        #expect(removesSnapshots)
    }
}
