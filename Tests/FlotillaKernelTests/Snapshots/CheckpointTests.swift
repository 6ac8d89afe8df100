import FlotillaConsensus
import FlotillaLog
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests when a state machine's requests cause snapshots and checkpoints, and when a checkpoint is promoted to a
/// snapshot.
@Suite struct CheckpointTests {
    private let rig: ScriptedRig
    private let server: HostedServer

    init() throws {
        rig = try ScriptedRig(1) { configuration in
            configuration.snapshotInterval = 10
            configuration.checkpointInterval = 4
            configuration.logTail = 0
        }
        server = try #require(rig.fleet.server("c", on: 1))
        try #require(server.applied < 4 && rig.fleet[1].jobs.isEmpty)
    }

    /// Applies commands until a storage job starts, and returns the job.
    private func job(after command: String, atMost count: Int = 20) throws -> StorageJob? {
        for _ in 0..<count {
            try rig.run(command)
            if !rig.fleet[1].jobs.isEmpty { return rig.fleet[1].jobs.removeFirst() }
        }
        return nil
    }

    /// Completes a job that writes or promotes a snapshot file.
    private func end(_ job: StorageJob, with kind: SnapshotKind, at index: LogIndex) {
        let file = SnapshotFile(
            directory: server.log.snapshots.directory, kind: kind, index: index, term: server.core.term, bytes: 100,
            liveCount: 0)
        rig.fleet[1].kernel.engine.jobEnded(
            StorageOutcome(number: job.number, server: job.server, result: .success(.snapshot(file))))
        rig.fleet.settle()
    }

    private func writeCheckpoint() throws -> LogIndex {
        let job = try #require(try job(after: "checkpoint"))
        guard case .snapshot(let order) = job.work, order.kind == .checkpoint else {
            throw FlotillaError(.internalError, "no checkpoint is taken: \(job)")
        }
        #expect(order.metadata.index == server.applied)
        end(job, with: .checkpoint, at: order.metadata.index)
        return order.metadata.index
    }

    @Test func `releasing at least snapshotInterval entries triggers a snapshot and compacts the log`() throws {
        for last in [LogIndex(0), 10] {
            let job = try #require(try job(after: "release"))
            guard case .snapshot(let order) = job.work else {
                Issue.record("no snapshot is taken: \(job)")
                return
            }
            #expect(order.kind == .snapshot && order.metadata.index == last + 10)
            #expect(server.core.logTerms.baseIndex == last)
            end(job, with: .snapshot, at: order.metadata.index)
            #expect(server.log.floor?.index == last + 10 && server.core.logTerms.baseIndex == last + 10)
        }
    }

    @Test func `checkpoints do not compact the log, and are at least checkpointInterval entries apart`() throws {
        #expect(try writeCheckpoint() == 4)
        #expect(try writeCheckpoint() == 8)
        #expect(server.log.snapshots.checkpoints.map(\.index) == [4, 8])
        #expect(server.log.floor == nil && server.core.logTerms.baseIndex == .zero)
        // A checkpoint that was requested too early is taken later.
        try rig.run("checkpoint")
        guard case .snapshot(let order)? = try job(after: "collect")?.work else {
            Issue.record("it is forgotten")
            return
        }
        #expect(order.kind == .checkpoint && order.metadata.index == 12)
    }

    @Test func `the newest checkpoint before the release cursor becomes the snapshot`() throws {
        for index in [4, 8, 12] as [LogIndex] { #expect(try writeCheckpoint() == index) }
        #expect(try job(after: "release 9", atMost: 1) == nil, "not far enough")
        let job = try #require(try job(after: "release 11", atMost: 1))
        guard case .promote(let checkpoint) = job.work else {
            Issue.record("nothing is promoted: \(job)")
            return
        }
        #expect(checkpoint.index == 8)
        end(job, with: .snapshot, at: 8)
        #expect(server.log.snapshots.newestSnapshot?.index == 8 && server.log.floor?.index == 8)
        #expect(server.core.logTerms.baseIndex == 8)
        #expect(server.log.snapshots.checkpoints.map(\.index) == [12])
        guard case .removeSnapshots(let old)? = rig.fleet[1].jobs.first?.work else {
            Issue.record("the older one stays: \(rig.fleet[1].jobs)")
            return
        }
        #expect(old.map(\.index) == [4])
    }

    @Test func `a checkpoint at the applied index is promoted instead of writing a new snapshot`() throws {
        #expect(try writeCheckpoint() == 4)
        let client = rig.client(1)
        let asked = client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 1_000))
        let job = try #require(rig.fleet[1].jobs.first)
        guard case .promote(let checkpoint) = job.work else {
            Issue.record("it is written once more: \(job)")
            return
        }
        #expect(checkpoint.index == 4)
        end(job, with: .snapshot, at: 4)
        #expect(client.response(asked) == .done)
        #expect(server.log.snapshots.checkpoints.isEmpty)
    }

    @Test func `a request causes one snapshot, even if entries are applied before its record is durable`()
        throws
    {
        let node = rig.fleet[1]
        let client = rig.client(1)
        let asked = client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        let (job, index) = (try #require(node.jobs.first), server.applied)
        node.jobs = []
        // Make the command durable in one batch, and the snapshot's write-ahead log record in the next batch.
        node.hasPromptDisk = false
        var command = ByteBuffer()
        Text("nothing").encode(into: &command)
        client.submit([command], to: server.uid)
        end(job, with: .snapshot, at: index)
        let floor = node.unsynced.removeLast()
        rig.fleet.sync(node)
        rig.fleet.settle()
        #expect(server.applied > index && client.response(asked) == nil)
        #expect(node.jobs.isEmpty, "another snapshot: \(node.jobs)")
        node.unsynced.append(floor)
        rig.fleet.sync(node)
        rig.fleet.settle()
        #expect(client.response(asked) == .done)
    }
}
