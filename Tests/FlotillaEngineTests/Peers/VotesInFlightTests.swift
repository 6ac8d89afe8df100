import FlotillaLog
import FlotillaWire
import Testing

@testable import FlotillaEngine

@Suite struct VotesInFlightTests {
    @Test func `a vote request is resent only after its response or the response to a later ping`() {
        var votes = VotesInFlight()
        var pings = PingExchange()
        let target = ServerUID(high: 1, low: 1)
        func admitted(term: Term) -> Int {
            let request = VoteRequest(kind: .preVote, term: term, lastIndex: 1, lastTerm: 1)
            return (0..<5).count { _ in votes.admit(request, to: target, pings) }
        }
        #expect([admitted(term: 2), admitted(term: 3)] == [1, 1])
        let ping = pings.next().ping
        votes.forgetPassed(pings)
        #expect(admitted(term: 3) == 0)
        pings.received(pong: ping)
        #expect(admitted(term: 3) == 1)
        votes.answered(by: target)
        #expect(admitted(term: 3) == 1)
    }
}
