import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaKernel

/// How the kernel measures the progress of the disk.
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

    @Test mutating func `records the latency of each batch once`() {
        status.lastSyncNanoseconds = 150_000_000
        write(from: 0, to: 150)
        watch.completed(status, at: Self.at(200), limit: limit)
        #expect(watch.syncLatency.sum == 150_000_000 && watch.syncLatency.counts.reduce(0, +) == 1)
    }

    @Test mutating func `counts the time only while records wait`() {
        #expect(watch.waited(until: Self.at(60_000)) == .zero)
        watch.recordsSubmitted(2, at: Self.at(60_000))
        #expect(watch.waited(until: Self.at(60_400)) == .milliseconds(400))
        complete(2, at: 60_500)
        #expect(watch.waited(until: Self.at(90_000)) == .zero)
    }

    @Test mutating func `does not report a stall while a backlog gets shorter`() {
        watch.recordsSubmitted(50, at: Self.at(0))
        for number in 1...49 {
            complete(1, at: number * 900)
            #expect(judge(number * 900 + 899) == nil)
        }
        #expect(judge(49 * 900 + 1_001) == true)
    }

    @Test mutating func `reports a stall after the limit, and a recovery after the next write`() {
        watch.recordsSubmitted(1, at: Self.at(100))
        #expect(judge(1_100) == nil)
        #expect(judge(1_101) == true)
        #expect(judge(3_000) == nil)
        complete(1, at: 3_100)
        #expect(judge(3_101) == false)
        #expect(watch.longestWait == .milliseconds(3_000))
    }

    @Test mutating func `does not count the time in which the process was suspended`() {
        watch.recordsSubmitted(1, at: Self.at(0))
        watch.restart(at: Self.at(5_000))
        #expect(watch.waited(until: Self.at(5_100)) == .milliseconds(100))
    }

    @Test
    mutating func `reports a slow disk when more than one in a hundred writes is slow, until these writes are old`() {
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

    @Test mutating func `ignores two slow writes among very many`() {
        write(from: 0, to: 1_100)
        write(from: 1_200, to: 2_300)
        for number in 2_300..<2_498 { write(from: number, to: number) }
        #expect(judge(2_500) == nil)
    }

    @Test mutating func `drops both windows if it was not called for long`() {
        write(from: 0, to: 1_100)
        write(from: 1_200, to: 2_300)
        #expect(judge(2_300) == true)
        #expect(judge(60_000) == false)
        #expect(watch.recent.writes == 0)
    }

    @Test mutating func `counts a change of status without completed records as progress, but not as a write`() {
        watch.recordsSubmitted(1, at: Self.at(0))
        watch.completed(status, at: Self.at(900), limit: limit)
        #expect(watch.waited(until: Self.at(1_500)) == .milliseconds(600))
        #expect(watch.recent.writes == 0)
    }

    /// It does report one when the log has said nothing for too long: a leader whose disk stalls while it is full must
    /// hand over.
    @Test mutating func `does not report a stall while the log says that the disk is full`() {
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
}
