import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests a member whose node restarted before the member had removed the files that its newest snapshot made obsolete.
/// The disk now has no space for the next snapshot.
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
        // Recreate the state after such a restart: an obsolete snapshot still exists, and a compaction is due.
        let newest = Samples.snapshot(of: server.uid, 5)
        for file in [Samples.snapshot(of: server.uid, 3), newest] { server.log.addWritten(file) }
        server.log.raiseFloor(to: newest)
        server.log.compaction.request()
        node.jobs = []
    }

    /// Fails the running job that writes a snapshot or a snapshot chunk with a disk-full error.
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
        node.kernel.engine.jobEnded(StorageOutcome(number: job.number, server: server.uid, result: .failure(error)))
        fleet.run(milliseconds: 1_100)
        #expect(node.failure == nil)
    }

    private var removesSnapshots: Bool {
        node.jobs.contains { if case .removeSnapshots = $0.work { true } else { false } }
    }

    private var compacts: Bool { node.jobs.contains { if case .compact = $0.work { true } else { false } } }

    @Test(arguments: [false, true])
    func `obsolete files are removed when a received snapshot does not fit on the disk`(hasSegments: Bool) throws {
        if hasSegments { server.log.simulateCompaction(into: Samples.segment(of: server.uid, 1...5)) }
        node.kernel.simulateTransfer(
            of: SnapshotName(index: 20, term: 1), from: server.uid, to: server, awaiting: .file(offset: 0))
        node.kernel.engine.logs.writeChunk(.file(bytes: ByteBuffer(string: "a part"), length: 1_000), for: server)
        fleet.settle()
        try failForDiskSpace()
        #expect(server.log.incoming == nil)
        #expect(removesSnapshots)
        #expect(compacts == hasSegments)
    }

    @Test func `an obsolete snapshot is removed when the member's next snapshot does not fit on the disk`() throws {
        client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        fleet.settle()
        try failForDiskSpace()
        #expect(removesSnapshots)
    }
}
