import FlotillaWire
import Foundation
import NIOCore
import Testing

@testable import FlotillaArchive

/// Tests when a new snapshot is postponed because the archived log is sufficient.
@Suite struct SnapshotDeferralTests {
    private let shelf: Shelf

    init() throws { shelf = try Shelf() }

    private func isDeferred(after seconds: Double = 300, keepDays: Double? = nil) throws -> Bool {
        let backlog = try #require(try shelf.database.backlog(of: Shelf.cluster))
        return SnapshotDeferral(keepDays: keepDays).allows(backlog, now: Date(timeIntervalSince1970: 1 + seconds))
    }

    @Test func `the next snapshot is postponed until the log is as large as the last snapshot`() throws {
        try shelf.add(10, isLarge: true)
        #expect(try isDeferred())
        try shelf.addLog(8...20)
        #expect(try isDeferred())
        try shelf.addLog(Shelf.entries([(21, .command, ByteBuffer(repeating: 0, count: 1 << 20))]))
        #expect(try !isDeferred())
        try shelf.add(21, isLarge: true)
        #expect(try isDeferred(), "only the log after the newest snapshot counts")
    }

    @Test func `a state that has shrunk by a quarter gets one new snapshot`() {
        var detector = ShrinkDetector()
        func shrinks(_ sizes: Int64...) -> [Bool] { sizes.map { detector.hasShrunk(to: $0, snapshotBytes: 100) } }
        #expect(shrinks(80, 70, 70) == [false, true, true])
        detector.noteSnapshot()
        #expect(shrinks(70, 200, 140) == [false, false, true], "a low estimate is not a second shrink")
    }

    @Test func `a small snapshot is never deferred`() throws {
        try shelf.add(10)
        #expect(try !isDeferred())
    }

    @Test(arguments: [[12...20], [11...14, 16...20]] as [[ClosedRange<UInt64>]])
    func `a log with a gap does not postpone a snapshot`(stretches: [ClosedRange<UInt64>]) throws {
        try shelf.add(10, isLarge: true)
        for stretch in stretches { try shelf.addLog(stretch) }
        #expect(try !isDeferred())
    }

    @Test func `a new snapshot is due after a day, or sooner with a short keep-days`() throws {
        try shelf.add(10, isLarge: true)
        #expect(try isDeferred(after: 86_000) && !isDeferred(after: 86_400))
        #expect(try isDeferred(after: 8_000, keepDays: 1) && !isDeferred(after: 9_000, keepDays: 1))
    }
}
