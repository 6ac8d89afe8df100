import FlotillaStorage
import FlotillaWire
import Testing

@Suite struct DurableNoticeTests {
    private func started() async throws -> TestLog {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)), .serverCreated(Sample.creation(2)))
        return log
    }

    @Test func `a batch produces one notice for the last entry of each member`() async throws {
        let log = try await started()
        await log.write(
            Sample.hardState(1, term: 1), Sample.entries(1, 1...2, term: 1), Sample.entries(2, 1...1, term: 1),
            Sample.entries(1, 3...4, term: 1), Sample.hardState(1, term: 2, vote: 1), .lastApplied(Sample.uid(1), 1))
        #expect(
            log.notices.last == [
                .hardState(Sample.uid(1), HardState(term: 2, vote: Sample.uid(1))),
                .entries(Sample.uid(1), epoch: .zero, through: 4, term: 1),
                .entries(Sample.uid(2), epoch: .zero, through: 1, term: 1),
            ])
    }

    @Test func `a durability notice includes the truncation epoch of its entries`() async throws {
        let log = try await started()
        await log.write(
            Sample.entries(1, 1...10, term: 1), .truncated(Sample.uid(1), from: 4),
            Sample.entries(1, 4...5, term: 2, epoch: 1))
        #expect(log.notices.last == [.entries(Sample.uid(1), epoch: LogEpoch(1), through: 5, term: 2)])
        await log.write(Sample.entries(1, 6...6, term: 2, epoch: 1), .truncated(Sample.uid(1), from: 6))
        #expect(log.notices.last == [.entries(Sample.uid(1), epoch: LogEpoch(1), through: 6, term: 2)])
    }

    @Test func `member creations, member deletions and peers are reported as durable`() async throws {
        let log = try await started()
        #expect(log.notices == [[.serverCreated(Sample.uid(1)), .serverCreated(Sample.uid(2))]])
        await log.write(
            .peer(Sample.peer(1)), .peer(Sample.peer(2)),
            .serverDeleted(Sample.uid(2), Sample.clusterID, index: 1, term: 1))
        #expect(log.notices.last == [.peer(Sample.peer(1).nodeID), .serverDeleted(Sample.uid(2))])
    }

    @Test func `an empty batch that seals the log produces no notice`() async throws {
        let log = try await started()
        let before = log.notices.count
        #expect(log.log.wantsSeal)
        await log.seal()
        #expect(log.notices.count == before)
        #expect(!log.log.wantsSeal)
        await log.seal()
        #expect(log.log.status.batches == 2)
    }

    @Test func `records appended while a batch is in flight are written together in the next batch`() async throws {
        let log = try await started()
        // No operation completes before `settle`, so the first batch is in flight while the other records arrive.
        for index in 1...5 as ClosedRange<UInt64> { log.log.append([Sample.entries(1, index...index, term: 1)]) }
        await log.settle()
        #expect(
            log.notices.dropFirst() == [
                [.entries(Sample.uid(1), epoch: .zero, through: 1, term: 1)],
                [.entries(Sample.uid(1), epoch: .zero, through: 5, term: 1)],
            ])
        #expect(log.log.status.queuedBytes == 0)
    }

    @Test func `a durable record is counted as settled even if it produces no notice`() async throws {
        let log = try await started()
        #expect(log.log.status.settled == 2)
        let before = log.statuses.count
        await log.write(.lastApplied(Sample.uid(1), 1))
        #expect(log.statuses.count == before + 1)
        #expect(log.statuses.last?.settled == 3)
        await log.seal()
        #expect(log.log.status.settled == 3)
    }

    @Test func `no record is counted as settled before its batch is durable`() async throws {
        let log = try await started()
        log.log.append([Sample.hardState(1, term: 1), Sample.hardState(1, term: 2)])
        log.log.append([Sample.hardState(1, term: 3)])
        #expect(log.log.status.settled == 2)
        await log.settle()
        #expect(log.statuses.suffix(2).map(\.settled) == [4, 5])
    }

    @Test func `records of a deleted member are counted as settled without being written`() async throws {
        let log = try await started()
        await log.write(.serverDeleted(Sample.uid(2), Sample.clusterID, index: 1, term: 1))
        let batches = log.log.status.batches
        await log.write(.lastApplied(Sample.uid(2), 1), Sample.hardState(2, term: 1))
        #expect(log.log.status.batches == batches)
        #expect(log.statuses.last?.settled == 5)
    }

    @Test func `a record that spans several batches is counted as settled after its last batch`() async throws {
        let log = try await started()
        // These entries need several batches, because a batch is at most a quarter of a file.
        await log.write(Sample.entries(1, 1...40, term: 1, body: 900))
        #expect(log.log.status.batches > 2)
        #expect(log.statuses.filter { $0.settled == 3 }.count == 1)
        #expect(log.statuses.last?.settled == 3)
    }
}
