import TestSupport
import Testing

@testable import FlotillaArchive

@Suite(.realTime) struct SnapshotScheduleTests {
    @Test func `regular snapshots are an interval apart, and urgent snapshots back off exponentially`() {
        var now = ContinuousClock.now
        var schedule = SnapshotSchedule(interval: .seconds(10))
        #expect(schedule.wait(isNeeded: true, now: now) == .zero)
        schedule.noteSnapshot(begunAt: now, wasNeeded: true)
        #expect(schedule.wait(isNeeded: false, now: now + .seconds(4)) == .seconds(6))
        for seconds in [1, 2, 4, 8, 10, 10] {
            #expect(schedule.wait(isNeeded: true, now: now) == .seconds(seconds))
            now += .seconds(seconds)
            schedule.noteSnapshot(begunAt: now, wasNeeded: true)
        }
        schedule.noteSnapshot(begunAt: now, wasNeeded: false)
        #expect(schedule.wait(isNeeded: true, now: now) == .seconds(1))
    }
}
