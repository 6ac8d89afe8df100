import FlotillaWire
import Testing

@testable import FlotillaStorage

@Suite struct ZeroFillPaceTests {
    @Test func `a file that is not urgent is filled in short bursts with limited pauses`() {
        let pace = ZeroFillPace()
        #expect(pace.nextWriteBytes == 1 << 20 && pace.pause(after: 1_000) == 0)
        pace.isUrgent = false
        #expect(pace.nextWriteBytes == 128 << 10)
        #expect([pace.pause(after: 1_000), pace.pause(after: 5_000_000_000)] == [3_000, 20_000_000])
    }

    @Test func `the log has no file in reserve once it has opened its last prepared file`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)))
        #expect(log.log.hasFileInReserve)
        log.holdsFiles = true
        for index in 1...10 as ClosedRange<UInt64> {
            await log.write(Sample.entries(1, index...index, term: 1, body: 4_000))
        }
        #expect(!log.log.hasFileInReserve && !log.log.status.waitingForFile)
        log.holdsFiles = false
        await log.settle()
        #expect(log.log.hasFileInReserve)
    }

    @Test func `a log that is stopping does not let the preparation take its time`() async throws {
        let log = try await TestLog()
        log.log.stop()
        #expect(!log.log.hasFileInReserve)
    }
}
