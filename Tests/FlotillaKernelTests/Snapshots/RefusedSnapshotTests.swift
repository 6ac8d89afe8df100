import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a lagging member that receives a complete snapshot from which its state machine cannot be restored.
@Suite struct RefusedSnapshotTests {
    enum Fate: CaseIterable { case taken, laterVersion, refusedByMachine, noSuchMachine }

    @Test(arguments: Fate.allCases)
    func `WAL files are released even if a received snapshot cannot be restored`(fate: Fate) throws {
        let fleet = try KernelFleet(3, machines: .scripted(Scripted.Recorder()))
        try fleet.start("c", machine: "scripted", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        let behind = leader % 3 + 1
        if fate == .noSuchMachine {
            fleet.kill(fleet[behind])
            fleet.machinesOfNodes[fleet[behind].name] = .shipped
            try fleet.restart(fleet[behind])
        }
        let client = fleet.client(of: fleet[leader])
        let source = try #require(fleet.server("c", on: leader))
        func put(_ count: Int) {
            for _ in 0..<count {
                var command = ByteBuffer()
                Text("say " + String(repeating: "x", count: 251)).encode(into: &command)
                client.submit([command], to: source.uid)
                fleet.run(milliseconds: 5)
            }
        }
        fleet.run(milliseconds: 1_000)
        put(100)
        // Partition one follower, so that it misses the next entries and needs a snapshot.
        for other in 1...3 where other != behind { fleet.cut(fleet[behind], fleet[other]) }
        put(10)
        let node = fleet[behind]
        let kernel = node.kernel
        let server = try #require(fleet.server("c", on: behind))
        node.jobs = []
        func end(_ value: StorageOutcome.Value) throws {
            let job = try #require(node.jobs.first)
            node.jobs.removeFirst()
            kernel.engine.jobEnded(StorageOutcome(number: job.number, server: job.server, result: .success(value)))
            fleet.settle()
        }
        let name = SnapshotName(index: source.applied, term: source.core.term)
        kernel.simulateTransfer(of: name, from: source.uid, to: server, awaiting: nil)
        kernel.engine.logs.commitIncomingSnapshot(of: server)
        fleet.settle()
        let metadata = SnapshotMetadata(
            cluster: server.creation.clusterID, index: name.index, term: name.term, time: 1, machineVersion: 0,
            machine: "scripted", configuration: server.core.configuration, configurationIndex: .zero)
        try end(.committed(Samples.snapshot(of: server.uid, name.index, term: name.term), metadata, []))
        switch fate {
        case .taken: try end(.restored(0))
        case .laterVersion: try end(.restored(7))
        case .refusedByMachine:
            let job = try #require(node.jobs.first)
            node.jobs.removeFirst()
            let error = StorageError(.machine, "the machine refuses a piece")
            kernel.engine.jobEnded(StorageOutcome(number: job.number, server: job.server, result: .failure(error)))
        case .noSuchMachine: break
        }
        fleet.heal()
        fleet.run(milliseconds: 2_000)
        put(10)
        fleet.run(milliseconds: 5_000)

        // Close twelve write-ahead log files, and complete every flush immediately.
        for sequence in UInt64(1)...12 {
            kernel.engine.logs.logFilesClosed([
                WALFileContents(
                    sequence: sequence,
                    shares: [WALFileContents.Share(server: server.uid, last: server.core.durableIndex, bytes: 100_000)])
            ])
            fleet.settle()
            for job in node.jobs {
                guard case .flush(let order) = job.work, let last = order.regions.last?.last else { continue }
                let segment = Samples.segment(of: server.uid, order.regions[0].first...last, number: order.number)
                kernel.engine.jobEnded(
                    StorageOutcome(number: job.number, server: job.server, result: .success(.flushed([segment]))))
            }
            node.jobs = []
            fleet.run(milliseconds: 1_000)
        }
        #expect((server.failure == nil) == (fate == .taken))
        #expect(server.applied >= name.index)
        #expect(!server.log.work.isWritingSegments && !server.log.work.isWritingSnapshot)
        #expect(kernel.engine.logs.closedFileCount < 12)
    }
}
