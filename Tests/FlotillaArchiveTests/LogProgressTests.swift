import FlotillaWire
import TestSupport
import Testing

@testable import FlotillaArchive

@Suite(.realTime) struct LogProgressTests {
    private let start = ContinuousClock.now

    @Test func `what no member has is gone at once, what one may have that does not answer after a time`() {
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

    @Test func `the log goes on after what is left out`() {
        var progress = LogProgress()
        #expect(progress.start(after: 5) == 5)
        progress.skip(through: 90)
        #expect(progress.start(after: 5) == 90)
        #expect(progress.start(after: 95) == 95)
    }
}
