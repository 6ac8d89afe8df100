import FlotillaStorage
import FlotillaWire
import Testing

/// Tests a checkpoint (the copy of the node's state at the start of each log file) that is longer than the configured
/// file length.
@Suite struct LongLogCheckpointTests {
    /// More members than fit into the checkpoint of a file with the configured length.
    private static let servers = 1...1_500 as ClosedRange<UInt64>

    /// Settings with a high total size limit, because these tests write many files without releasing them.
    private var settings: WALSettings {
        var settings = TestLog.settings()
        settings.maxTotalBytes = 1 << 30
        return settings
    }

    @Test(arguments: [false, true])
    func `the log works with more members or tombstones than one file holds`(areDeleted: Bool) async throws {
        let log = try await TestLog(settings: settings)
        for number in Self.servers {
            await log.write(.serverCreated(Sample.creation(number)), Sample.hardState(number, term: 3))
            if areDeleted {
                await log.write(.serverDeleted(Sample.uid(number), Sample.clusterID, index: 9, term: 3))
            }
        }
        #expect(log.failures.isEmpty && log.log.status.lastBatch >= Self.servers.upperBound)
        let (node, values, disk) = try await recover(log.disk)
        #expect((areDeleted ? values.tombstones.count : values.servers.count) == Self.servers.count)
        let next = try await TestLog(on: disk, start: node.start, settings: settings)
        for index in 1...40 as ClosedRange<UInt64> { await next.write(.lastApplied(Sample.uid(1), LogIndex(index))) }
        await next.write(.serverCreated(Sample.creation(9_999)))
        #expect(next.failures.isEmpty)
        let again = try await recover(next.disk).values
        #expect(again.servers.count == (areDeleted ? 1 : Self.servers.count + 1))
    }

    @Test func `after tombstones are dropped, new log files return to the configured length`() async throws {
        let log = try await TestLog(settings: settings)
        for number in Self.servers {
            await log.write(.serverCreated(Sample.creation(number)))
            await log.write(.serverDeleted(Sample.uid(number), Sample.clusterID, index: 9, term: 3))
        }
        log.log.forgetDeletions(Self.servers.map { Sample.uid($0) })
        await log.write(.serverCreated(Sample.creation(5_000)))
        #expect(log.log.status.liveBytes > UInt64(log.log.status.files) * log.settings.fileBytes)
        for index in 1...200 as ClosedRange<UInt64> {
            await log.write(Sample.entries(5_000, index...index, term: 1, body: 4_000))
        }
        // Release all files before the current file. The last file is only prepared, so the current file is the second
        // to last.
        await log.write(.filesReleased(oldest: UInt64(log.log.status.files - 1)))
        #expect(log.log.status.liveBytes == UInt64(log.log.status.files) * log.settings.fileBytes)
    }
}
