import FlotillaWire
import Foundation
import Testing

@testable import FlotillaArchive

/// Tests restoring to a point in time when leaders' clocks were wrong. Entries 11 to 20 have correct timestamps, which
/// equal their indexes in seconds.
@Suite struct RestoreTimeCheckTests {
    private func shelf() throws -> Shelf {
        let shelf = try Shelf()
        try shelf.add(10)
        try shelf.addLog(11...20, at: Date(timeIntervalSince1970: 21))
        return shelf
    }

    /// Returns the error message for a restore to the time `seconds`, or an empty string if the restore is accepted.
    private func refusal(_ shelf: Shelf, _ seconds: UInt64) throws -> String {
        do {
            _ = try RestorePlan(shelf.database, snapshot: 1, of: nil, to: .time(seconds * 1_000_000_000))
            return ""
        } catch let error as ArchiveError { return error.description }
    }

    @Test func `entries that were archived before their own timestamps reveal a wrong clock`() throws {
        let shelf = try shelf()
        // Simulate a leader whose clock is an hour ahead.
        try shelf.addLog(21...30, seconds: 3_600, at: Date(timeIntervalSince1970: 31))
        try shelf.addLog(31...40, seconds: 3_600, at: Date(timeIntervalSince1970: 3_599))
        try shelf.addLog(41...50, seconds: 3_700, at: Date(timeIntervalSince1970: 3_701))
        #expect(try refusal(shelf, 15) == "")
        #expect(try refusal(shelf, 100).contains("which entry kv had reached"))
        #expect(try refusal(shelf, 100).contains("an entry from 20 to 40. Choose the entry with --to-index"))
        #expect(try refusal(shelf, 100).contains("a leader's clock was ahead, or the archiver's was behind"))
        #expect(try refusal(shelf, 3_600) == "", "all of them were there by then")
        try shelf.cover(50, until: 3_800)
        #expect(try refusal(shelf, 3_800) == "")
    }

    @Test func `commands that share a timestamp within one term do not indicate a wrong clock`() throws {
        let shelf = try shelf()
        try shelf.addLog(21...40, seconds: 100, at: Date(timeIntervalSince1970: 101))
        try shelf.addLog(41...50, seconds: 200, at: Date(timeIntervalSince1970: 201))
        try shelf.cover(50, until: 250)
        for moment in [20, 50, 99, 100, 150, 250] as [UInt64] { #expect(try refusal(shelf, moment) == "", "\(moment)") }
    }

    @Test func `the same timestamp in two terms reveals a wrong clock, regardless of the archiving time`() throws {
        let shelf = try shelf()
        try shelf.addLog(21...30, seconds: 3_600)
        try shelf.addLog(31...40, term: 4, seconds: 3_600)
        try shelf.addLog(41...50, term: 4, seconds: 3_700)
        #expect(try refusal(shelf, 100).contains("since a leader's clock was ahead: it was an entry from 20 to 40."))
        #expect(try refusal(shelf, 3_650) == "")
    }

    @Test func `thousands of entries with the same timestamp do not indicate a wrong clock`() throws {
        let shelf = try shelf()
        try shelf.addLog(21...8_300, seconds: 3_600)
        #expect(try refusal(shelf, 100) == "")
    }

    @Test func `if the archiver's clock was slow, the reported range starts at the correct entry`() throws {
        let shelf = try Shelf()
        try shelf.add(10)
        try shelf.addLog(11...20, at: Date(timeIntervalSince1970: 0))
        try shelf.addLog(21...30, at: Date(timeIntervalSince1970: 1))
        #expect(try refusal(shelf, 25).contains("an entry from 25 to 30."))
    }
}
