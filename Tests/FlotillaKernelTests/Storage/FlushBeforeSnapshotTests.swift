import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog

/// Tests that a flush is postponed if a snapshot is due soon. After the snapshot, only the entries that the snapshot
/// references need to be written to segments.
@Suite struct FlushBeforeSnapshotTests {
    private let fleet: KernelFleet
    private let server: HostedServer
    private let client: TestClient
    private var kernel: Kernel { fleet[1].kernel }

    init() throws { try self.init(logTail: 2, memoryTailBytes: 8 << 20) }

    private init(logTail: Int, memoryTailBytes: Int) throws {
        var configuration = KernelConfiguration()
        configuration.flushBytes = 1
        configuration.snapshotBytes = 10_000
        configuration.logTail = logTail
        configuration.memoryTailBytes = memoryTailBytes
        fleet = try KernelFleet(1, configuration: configuration)
        try fleet.start("c", on: [1])
        server = try #require(fleet.server("c", on: 1))
        client = fleet.client(of: fleet[1])
        for _ in 0..<10 { _ = client.add(1, to: server.uid) }
        fleet[1].jobs = []
    }

    private func closeFile(_ sequence: UInt64, with bytes: Int) {
        let share = WALFileContents.Share(server: server.uid, last: server.core.durableIndex, bytes: bytes)
        kernel.engine.logs.logFilesClosed([WALFileContents(sequence: sequence, shares: [share])])
        fleet.settle()
    }

    private func flushes() -> [FlushOrder] {
        fleet[1].jobs.compactMap { if case .flush(let order) = $0.work { order } else { nil } }
    }

    /// Makes the member take a snapshot, and completes the snapshot's job.
    ///
    /// - Parameter live: The number of log entries that the snapshot references.
    private func takeSnapshot(live: Int, bytes: UInt64 = 100) throws -> SnapshotFile {
        client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        let job = try #require(fleet[1].jobs.first { if case .snapshot = $0.work { true } else { false } })
        fleet[1].jobs.removeAll { $0.number == job.number }
        let like = Samples.snapshot(of: server.uid, server.applied)
        let file = SnapshotFile(
            directory: like.directory, kind: .snapshot, index: like.index, term: like.term, bytes: bytes,
            liveCount: live)
        kernel.engine.jobEnded(
            StorageOutcome(number: job.number, server: server.uid, result: .success(.snapshot(file))))
        fleet.settle()
        return file
    }

    @Test func `the flush for a closed WAL file is postponed only if a snapshot is due soon`() {
        closeFile(1, with: 9_000)
        #expect(flushes().isEmpty, "two more such files, and there is a snapshot")
        closeFile(2, with: 10)
        #expect(flushes().count == 1)
        #expect(flushes().first?.snapshot == nil && flushes().first?.regions.last?.last == server.table.lastIndex)
    }

    @Test func `after a snapshot, only the entries that it references are flushed to segments`() throws {
        closeFile(1, with: 9_000)
        let file = try takeSnapshot(live: 3)
        let order = try #require(flushes().first)
        #expect(order.snapshot == file && order.regions.isEmpty)
        #expect(order.thinned.last?.last == file.index.previous.previous)
        #expect(server.log.filesInUse.contains(file))
        let job = try #require(fleet[1].jobs.first)
        let last = try #require(order.thinned.last?.last)
        let segment = Samples.segment(of: server.uid, last...last, number: order.number)
        kernel.engine.jobEnded(
            StorageOutcome(number: job.number, server: job.server, result: .success(.flushed([segment]))))
        fleet.settle()
        #expect(server.log.flushed == last)
        #expect(!server.log.filesInUse.contains(file) || !server.log.compaction.isDue)
        #expect(server.table.contains(file.index))
    }

    @Test func `a snapshot that references no entries makes the postponed flush unnecessary`() throws {
        closeFile(1, with: 9_000)
        _ = try takeSnapshot(live: 0)
        #expect(flushes().isEmpty)
        let released = fleet[1].log.contains { if case .filesReleased(oldest: 2) = $0 { true } else { false } }
        #expect(released)
    }

    /// If the file were released, the truncated entries would reappear in the Raft log after a restart.
    @Test func `a WAL file is retained while it holds the only record that flushed entries were truncated`() throws {
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 1...100), truncatedFrom: 1)
        func isReleased() -> Bool {
            fleet[1].log.contains { if case .filesReleased = $0 { true } else { false } }
        }
        closeFile(1, with: 9_000)
        _ = try takeSnapshot(live: 0)
        #expect(server.log.hasUnwrittenTruncation && !isReleased())
        #expect(server.table.contains(1), "what hides it is still to be written")
        let compaction = try #require(fleet[1].jobs.first)
        fleet[1].jobs = []
        kernel.engine.jobEnded(
            StorageOutcome(
                number: compaction.number, server: server.uid, result: .success(.compacted(CompactionOutcome()))))
        for sequence in 2...5 as ClosedRange<UInt64> { closeFile(sequence, with: 1) }
        let order = try #require(flushes().first)
        let job = try #require(fleet[1].jobs.first)
        let first = try #require((order.thinned + order.regions).first?.first)
        let segment = Samples.segment(of: server.uid, first...server.table.lastIndex, number: order.number)
        kernel.engine.jobEnded(
            StorageOutcome(number: job.number, server: job.server, result: .success(.flushed([segment]))))
        fleet.settle()
        #expect(first == 1 && !server.log.hasUnwrittenTruncation && isReleased())
    }

    @Test func `the entries kept in memory for lagging followers are limited by memoryTailBytes`() throws {
        for bytes in [0, 200, 1 << 20] {
            let other = try Self(logTail: 1_000, memoryTailBytes: bytes)
            let start = other.server.table.start(ofBytes: bytes, through: other.server.applied)
            _ = try other.takeSnapshot(live: 0)
            #expect(other.server.core.logTerms.baseIndex == start.previous)
        }
    }

    @Test func `after a large snapshot, the next snapshot is due after as many bytes of entries`() throws {
        _ = try takeSnapshot(live: 0, bytes: 100_000)
        #expect((75_000...100_000).contains(kernel.engine.bytesToSnapshot(of: server)), "up to a quarter less")
    }

    @Test func `a flush writes all entries while a snapshot is being sent`() throws {
        closeFile(1, with: 9_000)
        server.log.outgoing.filesWereKept()
        _ = try takeSnapshot(live: 3)
        #expect(flushes().allSatisfy { $0.thinned.isEmpty && $0.snapshot == nil })
    }
}
