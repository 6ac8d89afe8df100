import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests how the kernel handles the results and failures of storage jobs.
@Suite struct StorageJobsTests {
    private func started() throws -> (KernelFleet, HostedServer, TestClient) {
        let fleet = try KernelFleet(1)
        try fleet.start("c", machine: "counter", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        fleet[1].jobs = []
        return (fleet, server, fleet.client(of: fleet[1]))
    }

    private func end(_ fleet: KernelFleet, with result: Result<StorageOutcome.Value, StorageError>) throws {
        let job = try #require(fleet[1].jobs.first)
        fleet[1].jobs.removeFirst()
        fleet[1].kernel.engine.jobEnded(StorageOutcome(number: job.number, server: job.server, result: result))
        fleet.settle()
    }

    private let readError = StorageError(FileSystemError(operation: "read", path: "/servers/a", errno: 5))

    @Test func `reading a snapshot is retried after a file system error, but corruption halts the member`() throws {
        let (fleet, server, client) = try started()
        server.restore.markMachineMissing(afterInstallation: false)
        fleet[1].kernel.engine.restoreMachine(of: server, from: Samples.snapshot(of: server.uid, 1), nil)
        fleet.settle()
        for round in 0..<3 {
            try end(fleet, with: .failure(readError))
            #expect(server.failure == nil && server.counters.failedReads == UInt64(round + 1))
            fleet.run(milliseconds: 900)
            #expect(fleet[1].jobs.isEmpty, "not at once")
            fleet.run(milliseconds: 200)
        }
        #expect(client.rejection(client.query(server.uid, .local))?.code == .busy, "there is no state to answer from")
        try end(fleet, with: .failure(StorageError(.corrupt, "a block of it is damaged")))
        #expect(server.failure?.message.contains("damaged") == true)
        #expect(server.core.isReluctantToLead)
        #expect(client.rejection(client.query(server.uid, .local))?.code == .halted)
    }

    @Test func `reading entries is retried after a file system error, but not if the segment is missing`() throws {
        let (fleet, server, _) = try started()
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 1...9))
        server.table.reset(after: 9)
        server.applied = .zero
        fleet[1].kernel.engine.readForReplay(of: server, through: 9)
        fleet.settle()
        try end(fleet, with: .failure(readError))
        fleet[1].kernel.engine.readForReplay(of: server, through: 9)
        fleet.settle()
        #expect(fleet[1].jobs.isEmpty && server.failure == nil, "not at once")
        fleet.run(milliseconds: 1_100)
        fleet[1].kernel.engine.readForReplay(of: server, through: 9)
        fleet.settle()
        #expect(fleet[1].jobs.count == 1)
        // Simulate a compaction that has moved the entry to another segment during the read.
        server.log.simulateCompaction(into: Samples.segment(of: server.uid, 1...9, number: 2))
        try end(fleet, with: .failure(StorageError(.gone, "segment 1 is gone")))
        #expect(server.failure == nil)
        fleet[1].kernel.engine.readForReplay(of: server, through: 9)
        fleet.settle()
        try end(fleet, with: .failure(StorageError(.gone, "segment 2 is gone")))
        #expect(server.failure?.message.contains("segment 2 is gone") == true)
    }

    /// If the member restarted from an older state, it could need log entries that are discarded when the new snapshot
    /// completes.
    @Test func `a stopped member can start again only after its running snapshot is written`() throws {
        let (fleet, server, client) = try started()
        _ = client.add(5, to: server.uid)
        client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 1_000))
        guard case .snapshot? = fleet[1].jobs.first?.work else {
            Issue.record("no snapshot is taken: \(fleet[1].jobs)")
            return
        }
        let name = server.creation.clusterName
        #expect(fleet[1].kernel.stopServer(of: name) == nil)
        #expect(fleet[1].kernel.startServer(of: name)?.code == .busy)
        try end(fleet, with: .success(.snapshot(Samples.snapshot(of: server.uid, server.applied))))
        fleet[1].jobs = []
        #expect(fleet[1].kernel.startServer(of: name) == nil)
        fleet.settle()
        guard case .restore? = fleet[1].jobs.first?.work else {
            Issue.record("the machine is not made of it: \(fleet[1].jobs)")
            return
        }
        #expect(fleet.server("c", on: 1)?.applied == server.applied && fleet.server("c", on: 1)?.failure == nil)
    }

    @Test func `no entry is applied before the snapshot is read, even if reading it must be retried`() throws {
        let (fleet, server, client) = try started()
        _ = client.add(5, 6, to: server.uid)
        let name = server.creation.clusterName
        // Register a snapshot that covers the first entries. The remaining entries are committed and in memory.
        server.log.raiseFloor(to: Samples.snapshot(of: server.uid, 2))
        server.log.addWritten(Samples.snapshot(of: server.uid, 2))
        #expect(fleet[1].kernel.stopServer(of: name) == nil)
        #expect(fleet[1].kernel.startServer(of: name) == nil)
        fleet.settle()
        try end(fleet, with: .failure(readError))
        fleet.run(milliseconds: 900)
        let again = try #require(fleet.server("c", on: 1))
        #expect(again.applied == 2, "there is no state that entries could be applied to")
        fleet.run(milliseconds: 200)
        guard case .restore? = fleet[1].jobs.last?.work else {
            Issue.record("it is not read again: \(fleet[1].jobs)")
            return
        }
    }

    @Test func `a read that fails after its member was stopped does not make the node exit`() throws {
        let (fleet, server, _) = try started()
        server.segmentReads.beginFetch(in: server.core.logEpoch)
        fleet[1].kernel.engine.start(
            .lookUp([], maxBytes: 1, atLeast: 0), of: server.uid, .fetch(SegmentedEntry(index: 1, segment: nil)))
        fleet.settle()
        #expect(fleet[1].kernel.stopServer(of: server.creation.clusterName) == nil)
        try end(fleet, with: .failure(readError))
        #expect(fleet[1].failure == nil)
    }

    @Test func `a cluster can't be shrunk to a member while a snapshot replaces its log`() throws {
        let (fleet, server, _) = try started()
        let metadata = SnapshotMetadata(
            cluster: server.creation.clusterID, index: 90, term: 1, time: 1, machineVersion: 0, machine: "counter",
            configuration: server.core.configuration, configurationIndex: .zero)
        fleet[1].kernel.engine.restoreMachine(of: server, from: Samples.snapshot(of: server.uid, 90), metadata)
        #expect { try fleet[1].kernel.shrink(server.creation.clusterName) } throws: {
            ($0 as? FlotillaError)?.code == .busy
        }
        #expect(fleet[1].kernel.stopServer(of: server.creation.clusterName)?.code == .busy)
    }

    @Test func `the result of a segment read is ignored if its member was restarted meanwhile`() throws {
        let (fleet, server, _) = try started()
        server.segmentReads.beginReplay()
        fleet[1].kernel.engine.start(
            .lookUp([], maxBytes: 1, atLeast: 0), of: server.uid, .replay(SegmentedEntry(index: 1, segment: nil)))
        fleet.settle()
        let name = server.creation.clusterName
        #expect(fleet[1].kernel.stopServer(of: name) == nil)
        #expect(fleet[1].kernel.startServer(of: name) == nil)
        try end(fleet, with: .failure(StorageError(.corrupt, "a block of it is damaged")))
        #expect(fleet.server("c", on: 1)?.failure == nil)
        #expect(fleet.run(atMost: 1_000) { fleet.leader(of: "c") == 1 })
    }

    /// With this order, a query that finds its segment file removed can look up the entry's new segment instead of
    /// failing.
    @Test func `obsolete segment files are removed only after the in-memory segment set is updated`() throws {
        let (fleet, server, _) = try started()
        server.log.simulateCompaction(into: Samples.segment(of: server.uid, 1...9))
        server.log.simulateCompaction(into: Samples.segment(of: server.uid, 10...19, number: 2))
        server.log.raiseFloor(to: Samples.snapshot(of: server.uid, 9))
        server.log.compaction.request()
        fleet[1].kernel.engine.logs.compactSegmentsIfDue(of: server)
        fleet.settle()
        var outcome = CompactionOutcome()
        outcome.needless = [1]
        try end(fleet, with: .success(.compacted(outcome)))
        #expect(server.log.segments.segments.map(\.number) == [2])
        guard case .removeSegments([1])? = fleet[1].jobs.first?.work else {
            Issue.record("the files are not removed: \(fleet[1].jobs)")
            return
        }
        #expect(server.log.work.isWritingSegments, "until the files are gone")
        try end(fleet, with: .success(.done))
        #expect(!server.log.work.isWritingSegments && fleet[1].jobs.isEmpty)
    }

    @Test func `a compaction is retried after a full disk or a read error`() throws {
        let (fleet, server, _) = try started()
        server.log.simulateCompaction(into: Samples.segment(of: server.uid, 1...9))
        server.log.raiseFloor(to: Samples.snapshot(of: server.uid, 9))
        server.log.compaction.request()
        for errno in [28, 5] as [Int32] {
            fleet[1].kernel.engine.logs.compactSegmentsIfDue(of: server)
            fleet.settle()
            let operation = errno == 28 ? "write" : "read"
            let error = StorageError(FileSystemError(operation: operation, path: "/servers/a", errno: errno))
            try end(fleet, with: .failure(error))
            #expect(fleet[1].jobs.isEmpty && fleet[1].kernel.engine.output.failure == nil)
            fleet.run(milliseconds: 1_100)
            #expect(fleet[1].jobs.count == 1, "after a second")
            server.log.compaction.request()
            try end(fleet, with: .success(.compacted(CompactionOutcome())))
        }
        #expect(fleet[1].jobs.count == 1, "the one that became due meanwhile")
        let error = StorageError(FileSystemError(operation: "sync", path: "/servers/a", errno: 5))
        fleet[1].kernel.engine.jobEnded(
            StorageOutcome(
                number: try #require(fleet[1].jobs.first).number, server: server.uid, result: .failure(error)))
        #expect(fleet[1].kernel.engine.output.failure != nil, "a disk that can't write ends the node")
    }

    @Test func `an old snapshot is retained while it is offered to a follower`() throws {
        let (fleet, server, _) = try started()
        let old = Samples.snapshot(of: server.uid, 5)
        let new = Samples.snapshot(of: server.uid, 9)
        server.log.addWritten(old)
        server.log.outgoing[ServerUID(high: 9, low: 9)] = OutgoingTransfer(.offered(old), at: fleet[1].kernel.now)
        fleet[1].kernel.engine.trackTimeouts(of: server)
        fleet[1].kernel.simulateSnapshot(new, of: server)
        fleet.settle()
        fleet[1].kernel.engine.floorIsDurable(server, 9)
        fleet.settle()
        #expect(server.log.snapshots.snapshots.contains(old))
        #expect(!fleet[1].jobs.contains { if case .removeSnapshots = $0.work { true } else { false } })
        fleet.run(milliseconds: 4_000)
        #expect(server.log.outgoing.isEmpty)
        #expect(!server.log.snapshots.snapshots.contains(old), "it is given up when nobody asks for it")
    }

    @Test func `a client that wants a snapshot gets its response when the snapshot is durable`() throws {
        let (fleet, server, client) = try started()
        #expect(client.number(client.add(3, to: server.uid)[0]) == 3)
        let first = client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        guard case .snapshot(let order)? = fleet[1].jobs.first?.work else {
            Issue.record("no snapshot is taken: \(fleet[1].jobs)")
            return
        }
        #expect(order.metadata.index == server.applied)
        // Apply another command, which the running snapshot does not cover.
        #expect(client.number(client.add(4, to: server.uid)[0]) == 7)
        let second = client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        try end(fleet, with: .success(.snapshot(Samples.snapshot(of: server.uid, order.metadata.index))))
        #expect(client.response(first) == .done && client.response(second) == nil)
        let next = fleet[1].jobs.compactMap { job -> SnapshotOrder? in
            if case .snapshot(let order) = job.work { order } else { nil }
        }
        #expect(next.map(\.metadata.index) == [server.applied])
        fleet.run(milliseconds: 5_100)
        guard case .error(let error)? = client.response(second) else {
            Issue.record("it is never answered")
            return
        }
        #expect(error.code == .timeout)
        let again = client.ask(.takeSnapshot(ServerUID(high: 1, low: 1), timeoutMilliseconds: 5_000))
        guard case .error(let unknown)? = client.response(again) else {
            Issue.record("it is never answered")
            return
        }
        #expect(unknown.code == .unknownServer)
    }

    @Test func `no snapshot is taken if nothing was applied since the last one`() throws {
        let (fleet, server, client) = try started()
        _ = client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        try end(fleet, with: .success(.snapshot(Samples.snapshot(of: server.uid, server.applied))))
        fleet[1].jobs = []
        let ticket = client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        let job = try #require(fleet[1].jobs.first)
        guard case .verify = job.work else { throw FlotillaError(.internalError, "\(job.work)") }
        try end(fleet, with: .success(.done))
        #expect(client.response(ticket) == .done && fleet[1].jobs.isEmpty)
    }

    /// Segments with entries of the old log would take precedence over the live entries that arrived with the snapshot.
    @Test func `no entries are flushed between receiving a snapshot and installing it`() throws {
        let (fleet, server, client) = try started()
        #expect(client.number(client.add(3, to: server.uid)[0]) == 3)
        let kernel = fleet[1].kernel
        let name = SnapshotName(index: 9, term: 1)
        kernel.simulateTransfer(of: name, from: server.uid, to: server, awaiting: nil)
        kernel.engine.logs.commitIncomingSnapshot(of: server)
        fleet.settle()
        let metadata = SnapshotMetadata(
            cluster: server.creation.clusterID, index: 9, term: 1, time: 1, machineVersion: 0,
            machine: server.creation.machine, configuration: server.core.configuration, configurationIndex: .zero)
        var installed = Samples.segment(of: server.uid, 2...2, number: 7)
        installed.kind = .installed(index: 9, term: 1)
        try end(fleet, with: .success(.committed(Samples.snapshot(of: server.uid, 9), metadata, [installed])))
        guard case .restore? = fleet[1].jobs.first?.work else {
            Issue.record("the machine is not made: \(fleet[1].jobs)")
            return
        }
        kernel.engine.logs.flush(server, through: server.table.lastIndex)
        fleet.settle()
        #expect(!fleet[1].jobs.contains { if case .flush = $0.work { true } else { false } })
        #expect(server.log.segments.lookUp(2)?.number == 7)
    }

    /// Two members may have different files for the same snapshot, so their chunks must not be mixed.
    @Test(arguments: [true, false])
    func `a snapshot transfer restarts if the sender changes`(isWriting: Bool) throws {
        let (fleet, server, _) = try started()
        let kernel = fleet[1].kernel
        let name = SnapshotName(index: 9, term: 1)
        let (first, second) = (ServerUID(high: 9, low: 1), ServerUID(high: 9, low: 2))
        kernel.simulateTransfer(of: name, from: first, to: server, awaiting: .file(offset: 100))
        if isWriting { kernel.writeSampleChunk(for: server) }
        fleet.settle()
        kernel.engine.logs.receiveOffer(of: name, from: first, for: server)
        let phase: IncomingTransfer.Phase =
            isWriting ? .writingChunk(restarts: false) : .awaitingChunk(.file(offset: 100))
        #expect(server.log.incoming?.phase == phase, "the same sender only repeats itself")
        kernel.engine.logs.receiveOffer(of: name, from: second, for: server)
        #expect(server.log.incoming?.sender == second)
        // Complete the first sender's write as if it were the last chunk. The transfer must still restart from the
        // beginning.
        if isWriting { try end(fleet, with: .success(.progress(nil))) }
        #expect(server.log.incoming?.phase == .awaitingChunk(.file(offset: 0)))
        kernel.writeSampleChunk(for: server)
        fleet.settle()
        try end(fleet, with: .success(.progress(nil)))
        #expect(server.log.incoming?.isComplete == true)
    }

    @Test(arguments: [true, false])
    func `the result of a flush is ignored if its member was deleted meanwhile`(fails: Bool) throws {
        let (fleet, server, client) = try started()
        _ = client.add(3, to: server.uid)
        fleet[1].kernel.engine.logs.flush(server, through: server.table.lastIndex)
        fleet.settle()
        guard case .flush? = fleet[1].jobs.first?.work else {
            Issue.record("nothing is flushed: \(fleet[1].jobs)")
            return
        }
        try fleet[1].kernel.deleteServer(of: server.creation.clusterName)
        fleet.settle()
        // The flush either succeeds, or fails because the member's directory was removed while it ran.
        let gone = StorageError(FileSystemError(operation: "rename", path: "/servers/a", errno: 2))
        let segments = [Samples.segment(of: server.uid, 1...server.table.lastIndex)]
        try end(fleet, with: fails ? .failure(gone) : .success(.flushed(segments)))
        #expect(fleet[1].failure == nil && fleet.server("c", on: 1) == nil)
        let left = fleet[1].jobs.filter { if case .removeServer = $0.work { false } else { true } }
        #expect(left.isEmpty && fleet[1].jobs.count == 1)
    }

    @Test func `a received snapshot is installed only after the member's own snapshot is written`()
        throws
    {
        let (fleet, server, client) = try started()
        let kernel = fleet[1].kernel
        _ = client.add(3, to: server.uid)
        client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        guard case .snapshot? = fleet[1].jobs.first?.work else {
            Issue.record("no snapshot is taken: \(fleet[1].jobs)")
            return
        }
        let own = server.applied
        kernel.simulateTransfer(of: SnapshotName(index: 9, term: 1), from: server.uid, to: server, awaiting: nil)
        kernel.engine.logs.commitIncomingSnapshot(of: server)
        fleet.settle()
        #expect(fleet[1].jobs.count == 1, "not beside the other")
        try end(fleet, with: .success(.snapshot(Samples.snapshot(of: server.uid, own))))
        guard case .commit? = fleet[1].jobs.first?.work else {
            Issue.record("it does not get its name: \(fleet[1].jobs)")
            return
        }
        #expect(server.log.snapshots.newestSnapshot?.index == own)
        let metadata = SnapshotMetadata(
            cluster: server.creation.clusterID, index: 9, term: 1, time: 1, machineVersion: 0,
            machine: server.creation.machine, configuration: server.core.configuration, configurationIndex: .zero)
        try end(fleet, with: .success(.committed(Samples.snapshot(of: server.uid, 9), metadata, [])))
        #expect(server.log.snapshots.newestSnapshot?.index == 9)
        #expect(fleet[1].jobs.contains { if case .restore = $0.work { true } else { false } })
    }

    @Test func `a missing snapshot chunk is requested again, and a stalled transfer is abandoned`() throws {
        let fleet = try KernelFleet(2)
        try fleet.start("c", machine: "counter", on: [1, 2])
        let leader = try #require(fleet.leader(of: "c"))
        let sender = try #require(fleet.server("c", on: leader))
        let receiver = try #require(fleet.server("c", on: 3 - leader))
        sender.log.addWritten(Samples.snapshot(of: sender.uid, 9))
        fleet[3 - leader].kernel.engine.logs.receiveOffer(
            of: SnapshotName(index: 9, term: 1), from: sender.uid, for: receiver)
        fleet.settle()
        // The sender's read never completes, and repeated requests must not start a second read of the same chunk.
        func asked() -> Int { fleet[3 - leader].sentToPeers.count { $0 == .snapshotRequest } }
        func reads() -> Int { fleet[leader].jobs.count { if case .readChunk = $0.work { true } else { false } } }
        #expect(asked() == 1 && reads() == 1)
        fleet.run(milliseconds: 900)
        #expect(asked() == 1)
        fleet.run(milliseconds: 200)
        #expect(asked() == 2 && reads() == 1)
        #expect(receiver.log.incoming != nil)
        fleet.run(milliseconds: 30_000)
        #expect(receiver.log.incoming == nil)
        // When the snapshot is offered again, the transfer begins with the first chunk.
        fleet[3 - leader].kernel.engine.logs.receiveOffer(
            of: SnapshotName(index: 9, term: 1), from: sender.uid, for: receiver)
        #expect(receiver.log.incoming?.awaitedChunk == .file(offset: 0))
    }

    @Test func `the segments retained for lagging followers are limited by logTailBytes`() throws {
        var configuration = KernelConfiguration()
        configuration.logTailBytes = 500
        let fleet = try KernelFleet(1, configuration: configuration)
        try fleet.start("c", machine: "counter", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        while server.applied < 9 { _ = client.add(1, to: server.uid) }
        let last = server.applied
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 1...5))
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 6...last, number: 2))
        let file = Samples.snapshot(of: server.uid, last)
        server.log.addWritten(file)
        fleet[1].kernel.engine.floorIsDurable(server, last)
        #expect(server.core.logTerms.baseIndex == 5, "of 900 bytes the older segment is too much")
    }

    @Test func `a node receives a limited number of snapshots at a time`() throws {
        var configuration = KernelConfiguration()
        configuration.incomingSnapshots = 1
        let fleet = try KernelFleet(1, configuration: configuration)
        for name in ["a", "b"] { try fleet.start(name, machine: "counter", on: [1]) }
        let first = try #require(fleet.server("a", on: 1))
        let second = try #require(fleet.server("b", on: 1))
        for server in [first, second] {
            fleet[1].kernel.engine.logs.receiveOffer(
                of: SnapshotName(index: 9, term: 1), from: ServerUID(high: 9, low: 9), for: server)
        }
        #expect(first.log.incoming != nil && second.log.incoming == nil)
        fleet[1].kernel.abandonTransfer(of: first)
        fleet[1].kernel.engine.logs.receiveOffer(
            of: SnapshotName(index: 9, term: 1), from: ServerUID(high: 9, low: 9), for: second)
        #expect(second.log.incoming != nil, "it has its turn when it is offered again")
    }
}
