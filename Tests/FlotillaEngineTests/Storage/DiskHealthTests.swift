import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine

/// Tests how `DiskHealth` detects a stalled or slow disk.
@Suite("Disk health")
struct DiskHealthTests {
    private var watch = DiskHealth(now: at(0))
    private var status = WALStatus()
    private let limit = Duration.seconds(1)

    private static func at(_ milliseconds: Int) -> Instant {
        Instant(nanoseconds: 1_000_000_000 + UInt64(milliseconds) * 1_000_000)
    }

    private mutating func complete(_ records: Int, at milliseconds: Int) {
        status.settled += UInt64(records)
        status.batches += 1
        watch.completed(status, at: Self.at(milliseconds), limit: limit)
    }

    private mutating func write(from start: Int, to end: Int) {
        watch.recordsSubmitted(1, at: Self.at(start))
        complete(1, at: end)
    }

    private mutating func judge(_ milliseconds: Int) -> Bool? { watch.judge(at: Self.at(milliseconds), limit: limit) }

    @Test mutating func `the fsync latency of each batch is recorded once`() {
        status.lastSyncNanoseconds = 150_000_000
        write(from: 0, to: 150)
        watch.completed(status, at: Self.at(200), limit: limit)
        #expect(watch.syncLatency.sum == 150_000_000 && watch.syncLatency.counts.reduce(0, +) == 1)
    }

    @Test mutating func `the waiting time of the disk grows only while records are pending`() {
        #expect(watch.waited(until: Self.at(60_000)) == .zero)
        watch.recordsSubmitted(2, at: Self.at(60_000))
        #expect(watch.waited(until: Self.at(60_400)) == .milliseconds(400))
        complete(2, at: 60_500)
        #expect(watch.waited(until: Self.at(90_000)) == .zero)
    }

    @Test mutating func `a long write queue that makes progress is not reported as a stall`() {
        watch.recordsSubmitted(50, at: Self.at(0))
        for number in 1...49 {
            complete(1, at: number * 900)
            #expect(judge(number * 900 + 899) == nil)
        }
        #expect(judge(49 * 900 + 1_001) == true)
    }

    @Test mutating func `a stall is reported after the limit, and a recovery after the next write`() {
        watch.recordsSubmitted(1, at: Self.at(100))
        #expect(judge(1_100) == nil)
        #expect(judge(1_101) == true)
        #expect(judge(3_000) == nil)
        complete(1, at: 3_100)
        #expect(judge(3_101) == false)
        #expect(watch.longestWait == .milliseconds(3_000))
    }

    @Test mutating func `the time during which the process was suspended is not counted as a stall`() {
        watch.recordsSubmitted(1, at: Self.at(0))
        watch.restart(at: Self.at(5_000))
        #expect(watch.waited(until: Self.at(5_100)) == .milliseconds(100))
    }

    @Test
    mutating func `a disk is slow if over 1 percent of writes are slow, until those writes leave the windows`() {
        for number in 0..<100 { write(from: number, to: number) }
        write(from: 200, to: 1_300)
        #expect(judge(1_300) == nil, "one slow write alone says nothing")
        write(from: 1_400, to: 2_500)
        #expect(watch.recent.writes == 102)
        #expect(watch.recent.slow == 2)
        #expect(judge(2_500) == true)
        #expect(judge(5_000) == nil)
        #expect(judge(9_900) == nil)
        #expect(judge(10_000) == false)
    }

    @Test mutating func `two slow writes among 200 writes do not make the disk slow`() {
        write(from: 0, to: 1_100)
        write(from: 1_200, to: 2_300)
        for number in 2_300..<2_498 { write(from: number, to: number) }
        #expect(judge(2_500) == nil)
    }

    @Test mutating func `old measurements are discarded if the disk was not evaluated for a long time`() {
        write(from: 0, to: 1_100)
        write(from: 1_200, to: 2_300)
        #expect(judge(2_300) == true)
        #expect(judge(60_000) == false)
        #expect(watch.recent.writes == 0)
    }

    @Test mutating func `a status report without completed records counts as progress, but not as a write`() {
        watch.recordsSubmitted(1, at: Self.at(0))
        watch.completed(status, at: Self.at(900), limit: limit)
        #expect(watch.waited(until: Self.at(1_500)) == .milliseconds(600))
        #expect(watch.recent.writes == 0)
    }

    /// A stall is still reported if the write-ahead log reports nothing for too long, because a leader whose full disk
    /// also stalls must transfer leadership.
    @Test mutating func `no stall is reported while the write-ahead log keeps reporting a full disk`() {
        watch.recordsSubmitted(1, at: Self.at(0))
        status.diskFull = true
        for second in 0...60 { watch.completed(status, at: Self.at(second * 1_000), limit: limit) }
        #expect(watch.waited(until: Self.at(60_999)) == .zero)
        #expect(judge(61_900) == nil)
        #expect(judge(62_001) == true, "a second more than it takes to try again")
        status.diskFull = false
        watch.completed(status, at: Self.at(62_100), limit: limit)
        #expect(watch.waited(until: Self.at(62_200)) == .milliseconds(100))
    }

    @Test mutating func `filling a log file is progress only for records that wait for the file`() {
        watch.recordsSubmitted(1, at: Self.at(0))
        for second in 1...20 { watch.noteFilling(writes: UInt64(min(second, 18)), at: Self.at(second * 1_000)) }
        #expect(
            [true, false].map { watch.hung(until: Self.at(20_000), waitsForFile: $0) } == [.seconds(2), .seconds(20)])
        #expect(judge(20_000) == true, "the disk is still too slow for leaders")
    }
}
