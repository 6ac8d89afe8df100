import FlotillaStorage
import FlotillaWire
import Testing

/// A member's vote record is corrupted in the write-ahead log, and at the same startup, one of the member's segments is
/// unreadable. The member must be `lost` permanently. Later log files no longer show the corruption, so if the member
/// were allowed to return, it would not know that it had voted.
@Suite struct CorruptedVoteTests {
    @Test func `a member with a corrupted vote stays lost even if it also has a disk read error`() async throws {
        let made = try await DoctorDisk.make()
        let start = try await DoctorDisk.recover(MemoryDisk(copying: made.disk)).start
        let log = try await TestLog(on: made.disk, start: start)
        let term: UInt64 = 0x0102_0304_0506
        await log.write(Sample.hardState(1, term: term, vote: 7))
        await log.write(.peer(Sample.peer(4)))
        let disk = MemoryDisk(copying: log.disk)
        var flipped = 0
        for path in disk.disk.paths where path.hasSuffix(".wal") {
            disk.disk.change(path) { bytes in
                let start = bytes.firstRange(of: [6, 5, 4, 3, 2, 1, 0, 0])?.lowerBound
                guard let start else { return }
                bytes[start] ^= 1
                flipped += 1
            }
        }
        #expect(flipped == 1)
        disk.disk.fail("read", on: ".seg", errno: 5)
        let lost = try await DoctorDisk.recover(disk).lost
        #expect(lost.map(\.uid) == [Sample.uid(1), Sample.uid(2)])
        #expect(lost.map(\.mayComeBack) == [false, true])
    }
}
