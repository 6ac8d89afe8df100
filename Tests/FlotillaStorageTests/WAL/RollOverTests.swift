import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@Suite struct RollOverTests {
    @Test func `each new log file repeats the members, votes, tombstones and peers`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)), .serverCreated(Sample.creation(2)), .peer(Sample.peer(3)))
        await log.write(Sample.hardState(1, term: 7, vote: 2), .lastApplied(Sample.uid(1), 0))
        await log.write(.serverDeleted(Sample.uid(2), Sample.clusterID, index: 1, term: 1))
        for index in 1...40 as ClosedRange<UInt64> {
            await log.write(Sample.entries(1, index...index, term: 7, body: 3_000))
        }
        let (node, values, _) = try await recover(log.disk)
        #expect(node.report.files >= 3)
        #expect(values.servers.map(\.hardState) == [HardState(term: 7, vote: Sample.uid(2))])
        #expect(values.servers[0].last == 40)
        #expect(values.tombstones.count == 1)
        #expect(values.peers == [Sample.peer(3)])
        // Delete the first file. The later files still identify all members, but their checkpoints list the first file
        // as needed, so recovery must report it as missing.
        log.disk.move(log.path(1), to: nil)
        let error = await #expect(throws: StorageError.self) { try await recover(log.disk) }
        #expect(error?.corruptions.contains { $0.kind == .fileMissing } == true)
        #expect(error?.corruptions.contains { $0.kind == .unknownServer } == false)
    }

    @Test func `a new log file is started only when a batch does not fit into the current file`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)))
        await log.write(Sample.entries(1, 1...1, term: 1))
        let (node, _, _) = try await recover(log.disk)
        #expect(node.report.files == 1)
        #expect(log.log.status.files == 2)
        #expect(log.log.status.liveBytes == 2 * 65_536)
    }

    @Test func `an interrupted checkpoint is written again in a new file`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)))
        for index in 1...12 as ClosedRange<UInt64> {
            await log.write(Sample.entries(1, index...index, term: 1, body: 4_000))
        }
        let before = try await recover(log.disk)
        #expect(before.node.report.files == 2)
        // Tear the first batch of the second file, as if the batch had never been reported as durable.
        log.disk.change(log.path(2)) { bytes in for place in 4_096 + 100..<bytes.count { bytes[place] = 0 } }
        let found = try await recover(log.disk)
        let next = try await TestLog(on: found.disk, start: found.node.start)
        let last = found.values.servers[0].last.rawValue
        await next.write(Sample.entries(1, last + 1...last + 1, term: 2))
        let again = try await recover(next.disk)
        #expect(again.values.servers[0].last.rawValue == last + 1)
    }

    @Test func `a record of entries that is longer than a batch is split and recovered completely`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)), Sample.entries(1, 1...60, term: 2, body: 1_000))
        let values = try await recover(log.disk).values
        #expect(values.servers[0].bytes == Array(Sample.entryBytes(1...60, term: 2, body: 1_000).readableBytesView))
        let confirmed = log.notices.flatMap { $0 }.last
        #expect(confirmed == .entries(Sample.uid(1), epoch: .zero, through: 60, term: 2))
    }

    @Test func `records of a deleted member are dropped`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)))
        await log.write(
            .serverDeleted(Sample.uid(1), Sample.clusterID, index: 2, term: 1), Sample.entries(1, 1...1, term: 1))
        #expect(log.notices.last == [.serverDeleted(Sample.uid(1))])
        #expect(try await recover(log.disk).values.servers.isEmpty)
    }

    @Test func `a record that is longer than a file gets a longer file`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)), Sample.entries(1, 1...1, term: 1, body: 70_000))
        await log.write(Sample.entries(1, 2...2, term: 1))
        #expect(log.failures.isEmpty && log.log.status.files <= 4)
        #expect(try await recover(log.disk).values.servers.map(\.last) == [2])
    }

    @Test func `a member that replaces a deleted member is still recovered several log files later`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)), Sample.entries(1, 1...3, term: 1))
        await log.write(
            .serverDeleted(Sample.uid(1), Sample.clusterID, index: 3, term: 1), .serverCreated(Sample.creation(2)))
        await log.write(Sample.entries(2, 1...2, term: 4))
        #expect(try await recover(log.disk).node.servers.map(\.creation) == [Sample.creation(2)])
        for index in 3...40 as ClosedRange<UInt64> {
            await log.write(Sample.entries(2, index...index, term: 4, body: 3_000))
        }
        let (node, values, _) = try await recover(log.disk)
        #expect(node.report.files >= 3)
        #expect(node.servers.map(\.creation) == [Sample.creation(2)])
        #expect(values.servers[0].last == 40)
        #expect(values.tombstones.map(\.uid) == [Sample.uid(1)])
    }

    @Test func `recovery reads a log file in parts, also where a batch crosses the end of a part`() async throws {
        let log = try await TestLog(settings: TestLog.settings(fileBytes: 256 << 10))
        await log.write(.serverCreated(Sample.creation(1)))
        for index in 1...15 as ClosedRange<UInt64> {
            await log.write(Sample.entries(1, index...index, term: 1, body: 9_000))
        }
        let (_, values, disk) = try await recover(log.disk, settings: log.settings)
        #expect(values.servers[0].last == 15 && disk.longestRead == 64 << 10)
    }
}
