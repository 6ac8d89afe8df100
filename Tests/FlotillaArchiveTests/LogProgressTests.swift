import FlotillaWire
import TestSupport
import Testing

@testable import FlotillaArchive

@Suite(.realTime) struct LogProgressTests {
    private let start = ContinuousClock.now

    @Test func `a gap is accepted immediately if all members report it, and otherwise after a minute`() {
        var progress = LogProgress()
        func isGone(_ members: Int, after seconds: Int) -> Bool {
            progress.isGone(at: members, of: 3, now: start + .seconds(seconds))
        }
        #expect(isGone(3, after: 0))
        #expect(!isGone(2, after: 0))
        #expect(!isGone(2, after: 59))
        #expect(isGone(2, after: 60))
        progress.goesOn()
        #expect(!isGone(2, after: 61), "something has come meanwhile")
    }

    @Test func `log archiving resumes after a skipped gap`() {
        var progress = LogProgress()
        #expect(progress.start(after: 5) == 5)
        progress.skip(through: 90)
        #expect(progress.start(after: 5) == 90)
        #expect(progress.start(after: 95) == 95)
    }
}
