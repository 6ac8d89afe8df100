import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine

@Suite struct SuspicionTimerTests {
    private func timer(_ now: Instant) -> SuspicionTimer {
        SuspicionTimer(floor: .milliseconds(500), ceiling: .seconds(3), interval: .milliseconds(100), now: now)
    }

    @Test func `a peer with regular responses is suspected sooner than a peer with infrequent responses`() {
        var now = Instant(nanoseconds: 0)
        var steady = timer(now)
        var unsteady = timer(now)
        for round in 0..<100 {
            now = now + .milliseconds(100)
            steady.heard(at: now, isRegular: true)
            if round % 6 == 0 { unsteady.heard(at: now, isRegular: true) }
        }
        #expect(!steady.suspects(at: now + .milliseconds(500)))
        #expect(steady.suspects(at: now + .milliseconds(501)))
        #expect(unsteady.limit > steady.limit)
        #expect(unsteady.limit <= 3_000_000_000)
    }

    @Test func `the time during which this process was suspended does not make a peer suspect`() {
        let start = Instant(nanoseconds: 0)
        var timer = timer(start)
        let later = start + .seconds(60)
        #expect(timer.suspects(at: later))
        timer.forgive(at: later)
        #expect(!timer.suspects(at: later + .milliseconds(100)))
    }

    @Test func `false suspicions double the timeout up to the ceiling, and regular responses restore it`() {
        var now = Instant(nanoseconds: 0)
        var timer = timer(now)
        let limits = (0..<4).map { _ in
            timer.noteFalseSuspicion(at: now)
            return timer.limit / 1_000_000
        }
        #expect(limits == [1_000, 2_000, 3_000, 3_000])
        for _ in 0..<300 {
            now = now + .milliseconds(100)
            timer.heard(at: now, isRegular: true)
        }
        #expect(timer.limit == 500_000_000)
    }
}
