import FlotillaWire
import Foundation
import Testing

@testable import FlotillaArchive

/// Tests restoring to a point in time that is within seconds of entries written by a leader whose clock was an hour
/// ahead.
@Suite struct MomentSoonAfterTests {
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

    @Test func `a restore time is rejected if later-dated entries were archived just before that time`() throws {
        let shelf = try shelf()
        try shelf.addLog(21...30, seconds: 3_695, at: Date(timeIntervalSince1970: 97))
        #expect(try refusal(shelf, 100).contains("an entry from 20 to 30. Choose the entry with --to-index"))
        #expect(try refusal(shelf, 50) == "", "nothing of it was there")
    }

    @Test func `a leader's clock that jumps ahead only after the restore time is ignored`() throws {
        let shelf = try shelf()
        try shelf.addLog(21...22, seconds: 101, at: Date(timeIntervalSince1970: 103))
        try shelf.addLog(23...30, seconds: 3_704, at: Date(timeIntervalSince1970: 106))
        #expect(try refusal(shelf, 100) == "")
    }
}
