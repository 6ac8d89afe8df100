import FlotillaConsensus
import FlotillaStorage
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a disk that was full and has space again, while no records are pending. The write-ahead log reports the free
/// space only after it has filled its next file with zeros.
@Suite struct DiskStallAfterFullDiskTests {
    private static func at(_ milliseconds: Int) -> Instant {
        Instant(nanoseconds: 1_000_000_000 + UInt64(milliseconds) * 1_000_000)
    }

    @Test func `a disk that was full is not considered hung while no records are pending`() {
        var watch = DiskHealth(now: Self.at(0))
        var status = WALStatus()
        watch.recordsSubmitted(1, at: Self.at(0))
        (status.settled, status.batches, status.diskFull) = (1, 1, true)
        watch.completed(status, at: Self.at(100), limit: .seconds(1))
        #expect(watch.waited(until: Self.at(30_000)) == .zero)
        #expect(watch.judge(at: Self.at(30_000), limit: .seconds(1)) == nil)
        // Only the time since the submission of this record counts towards a stall.
        watch.recordsSubmitted(1, at: Self.at(30_000))
        #expect(watch.waited(until: Self.at(31_000)) == .zero)
        #expect(watch.waited(until: Self.at(32_500)) == .milliseconds(1_500))
    }

    @Test func `an idle node does not exit if its write-ahead log is silent after reporting a full disk`() throws {
        let fleet = try KernelFleet(1)
        fleet.run(milliseconds: 50)
        let node = fleet[1]
        node.status.diskFull = true
        node.kernel.walCompleted([], status: node.status)
        fleet.run(milliseconds: 15_000)
        #expect(node.failure == nil)
    }
}
