import FlotillaWire
import Foundation
import Testing

@testable import FlotillaArchive

/// Restoring to a moment seconds after entries whose leader's clock was ahead by an hour.
@Suite struct MomentSoonAfterTests {
    private func shelf() throws -> Shelf {
        let shelf = try Shelf()
        try shelf.add(10)
        try shelf.addLog(11...20, at: Date(timeIntervalSince1970: 21))
        return shelf
    }

    /// What is said of a moment; empty where it is clear.
    private func refusal(_ shelf: Shelf, _ seconds: UInt64) throws -> String {
        do {
            _ = try RestorePlan(shelf.database, snapshot: 1, of: nil, to: .time(seconds * 1_000_000_000))
            return ""
        } catch let error as ArchiveError { return error.description }
    }

    @Test func `what was archived just before the moment is not left out for its own time`() throws {
        let shelf = try shelf()
        try shelf.addLog(21...30, seconds: 3_695, at: Date(timeIntervalSince1970: 97))
        #expect(try refusal(shelf, 100).contains("an entry from 20 to 30. Choose the entry with --to-index"))
        #expect(try refusal(shelf, 50) == "", "nothing of it was there")
    }

    @Test func `a clock that is ahead only after the moment does not matter`() throws {
        let shelf = try shelf()
        try shelf.addLog(21...22, seconds: 101, at: Date(timeIntervalSince1970: 103))
        try shelf.addLog(23...30, seconds: 3_704, at: Date(timeIntervalSince1970: 106))
        #expect(try refusal(shelf, 100) == "")
    }
}
