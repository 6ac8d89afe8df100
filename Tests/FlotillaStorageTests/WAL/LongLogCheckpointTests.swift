import FlotillaStorage
import FlotillaWire
import Testing

/// A checkpoint can be longer than the configured length of a file.
@Suite struct LongLogCheckpointTests {
    /// More servers than a file of the minimum length can hold.
    private static let servers = 1...1_500 as ClosedRange<UInt64>

    /// No file is released here.
    private var settings: WALSettings {
        var settings = TestLog.settings()
        settings.maxTotalBytes = 1 << 30
        return settings
    }

    @Test(arguments: [false, true])
    func `a log continues with any number of servers, deleted or not`(areDeleted: Bool) async throws {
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

    @Test func `forgotten deletions are not repeated, and files become short again`() async throws {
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
        // The last file is prepared, and the one before is the current one.
        await log.write(.filesReleased(oldest: UInt64(log.log.status.files - 1)))
        #expect(log.log.status.liveBytes == UInt64(log.log.status.files) * log.settings.fileBytes)
    }
}
