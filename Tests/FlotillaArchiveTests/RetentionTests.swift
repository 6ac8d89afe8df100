import Foundation
import Testing

@testable import FlotillaArchive

@Suite struct RetentionTests {
    private static let minute: Int64 = 60_000

    /// Archives a snapshot at each of `minutes`, prunes after each snapshot, and returns the minutes of the snapshots
    /// that remain.
    private func staying(_ minutes: [Int64], _ retention: Retention, beginLogs: Set<Int64> = []) -> [Int64] {
        var stored: [Retention.Candidate] = []
        for minute in minutes {
            stored.append(
                .init(id: minute, archivedAt: minute * Self.minute, beginsLog: beginLogs.contains(minute)))
            let gone = retention.superfluous(among: stored)
            stored.removeAll { gone.contains($0.id) }
        }
        return stored.map(\.id)
    }

    @Test func `without an interval, the newest snapshots are kept`() {
        #expect(staying([1, 2, 3, 4], Retention(count: 3)) == [2, 3, 4])
        #expect(staying([1, 2], Retention(count: 0)) == [2])
    }

    @Test func `extreme archiving times do not overflow the spacing check`() {
        let times: [Int64] = [.min, .max, 0]
        let stored = times.enumerated().map { Retention.Candidate(id: Int64($0.offset), archivedAt: $0.element) }
        #expect(Retention(count: 3, spacing: 1_000).superfluous(among: stored).isEmpty)
    }

    @Test func `frequent snapshots are thinned out to one per interval, plus the newest`() {
        let retention = Retention(count: 3, interval: .seconds(300), days: nil)
        #expect(staying(Array(0...4), retention) == [0, 4])
        #expect(staying(Array(0...12), retention) == [0, 5, 10, 12])
        for end in 15...200 as ClosedRange<Int64> {
            let minutes = staying(Array(0...end), retention)
            #expect(minutes.last == end && minutes.count <= 4)
            #expect(end - minutes[0] >= 10, "two intervals back at least, after \(end) minutes")
        }
        #expect(staying(Array(0...12), Retention(count: 1, interval: .seconds(300), days: nil)) == [12])
    }

    @Test func `regular snapshots are all kept even if they are slightly less than an interval apart`() {
        let retention = Retention(count: 10, interval: .seconds(303), days: nil)
        #expect(staying([0, 5, 10, 15], retention) == [0, 5, 10, 15])
    }

    @Test func `a snapshot at which the log resumes after a gap is kept`() {
        let retention = Retention(count: 3, interval: .seconds(600), days: nil)
        #expect(staying(Array(0...9), retention, beginLogs: [4]) == [0, 4, 9])
    }

    @Test func `extra snapshots after gaps don't shorten the restore window`() {
        let retention = Retention(count: 4, interval: .seconds(3_600), days: nil)
        #expect(staying(Array(0...6), retention, beginLogs: Set(1...6)) == Array(0...6))
        #expect(staying([0, 1, 60, 120, 180, 240], retention, beginLogs: [1]) == [60, 120, 180, 240])
    }

    @Test func `the guaranteed restore window is kept even if snapshots were taken early`() {
        let retention = Retention(
            count: 3, interval: .seconds(600), days: nil, now: Date(timeIntervalSince1970: 36 * 60))
        #expect(staying([0, 9, 18, 27, 36], retention) == [9, 18, 27, 36])
    }

    @Test func `keep-days removes old snapshots but keeps the last snapshot before the window`() {
        let now = Date(timeIntervalSince1970: 10 * 86_400)
        let retention = Retention(count: 10, interval: .seconds(60), days: 1, now: now)
        let day: Int64 = 24 * 60
        #expect(staying([8 * day, 9 * day - 1, 9 * day, 9 * day + 5], retention) == [9 * day, 9 * day + 5])
        #expect(staying([day, 2 * day, 10 * day], retention) == [2 * day, 10 * day], "it was quiet for eight days")
        #expect(staying([1, 2], retention) == [2])
    }

    @Test func `setting the clock back does not cause snapshots to be removed`() {
        let retention = Retention(count: 3, interval: .seconds(60), days: nil)
        #expect(staying([100, 50, 51], retention) == [100, 50, 51])
    }
}
