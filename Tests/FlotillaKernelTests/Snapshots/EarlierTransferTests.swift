import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a snapshot that is received again while a chunk from an earlier transfer of the same snapshot is still being
/// written.
@Suite struct EarlierTransferTests {
    private let fleet: KernelFleet
    private let server: HostedServer
    private let job: StorageJob
    private var kernel: Kernel { fleet[1].kernel }

    init() throws {
        fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        server = try #require(fleet.server("c", on: 1))
        let kernel = fleet[1].kernel
        let sender = ServerUID(high: 9, low: 1)
        kernel.engine.logs.receiveOffer(of: SnapshotName(index: 90, term: 1), from: sender, for: server)
        fleet[1].jobs = []
        kernel.writeSampleChunk(for: server)
        fleet.settle()
        job = try #require(fleet[1].jobs.first { if case .writeChunk = $0.work { true } else { false } })
        // Replace the transfer with a transfer of a newer snapshot, abandon that transfer, and offer the first snapshot
        // again.
        kernel.engine.logs.receiveOffer(of: SnapshotName(index: 95, term: 1), from: sender, for: server)
        kernel.abandonTransfer(of: server)
        kernel.engine.logs.receiveOffer(of: SnapshotName(index: 90, term: 1), from: sender, for: server)
        #expect(server.log.incoming?.name == SnapshotName(index: 90, term: 1))
    }

    private func end(_ result: Result<StorageOutcome.Value, StorageError>) {
        kernel.engine.jobEnded(StorageOutcome(number: job.number, server: server.uid, result: result))
    }

    @Test func `the last chunk of an earlier snapshot transfer does not complete the new transfer`() {
        end(.success(.progress(nil)))
        #expect(server.log.incoming?.isComplete == false)
        #expect(server.log.incoming?.awaitedChunk == .file(offset: 0))
    }

    @Test func `a failed write for an earlier snapshot transfer does not abort the new transfer`() {
        end(.failure(StorageError(.corrupt, "a damaged chunk")))
        #expect(server.log.incoming != nil)
    }
}
