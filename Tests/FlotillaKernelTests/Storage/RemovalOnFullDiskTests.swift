import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests removing obsolete files on a full disk, because some file systems need free space to remove a file.
@Suite struct RemovalOnFullDiskTests {
    private func removals(_ node: KernelFleet.Node) -> [StorageJob] {
        node.jobs.filter { job in
            switch job.work {
            case .removeSegments([1]), .removeSnapshots: true
            default: false
            }
        }
    }

    @Test(arguments: [false, true])
    func `removing obsolete files is retried until the disk has space`(areSnapshots: Bool) throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        let kernel = fleet[1].kernel
        fleet[1].jobs = []
        if areSnapshots {
            let newest = Samples.snapshot(of: server.uid, 9)
            for file in [Samples.snapshot(of: server.uid, 5), newest] { server.log.addWritten(file) }
            server.log.raiseFloor(to: newest)
            kernel.engine.logs.removeObsoleteSnapshots(of: server)
        } else {
            var outcome = CompactionOutcome()
            outcome.needless = [1]
            server.log.work.begin(.compaction)
            kernel.engine.logs.compactionEnded(outcome, for: server)
        }
        fleet.settle()
        for _ in 0..<3 {
            let job = try #require(removals(fleet[1]).first)
            fleet[1].jobs = []
            let error = StorageError(FileSystemError(operation: "remove", path: "/servers/a", errno: 28))
            kernel.engine.jobEnded(StorageOutcome(number: job.number, server: job.server, result: .failure(error)))
            fleet.settle()
            #expect(!server.log.work.isWritingSegments, "other jobs do not wait for that")
            #expect(removals(fleet[1]).isEmpty, "not at once")
            fleet.run(milliseconds: 1_100)
        }
        let last = try #require(removals(fleet[1]).first)
        fleet[1].jobs = []
        kernel.engine.jobEnded(StorageOutcome(number: last.number, server: last.server, result: .success(.done)))
        fleet.run(milliseconds: 2_500)
        #expect(removals(fleet[1]).isEmpty && fleet[1].failure == nil)
    }
}
