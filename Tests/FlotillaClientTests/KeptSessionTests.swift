import NIOCore
import Testing

@testable import FlotillaClient

/// Tests how long a client relies on its session, on which the client's locks depend.
@Suite struct KeptSessionTests {
    @Test func `the client relies on a session for four fifths of the lease after sending a keep-alive`() {
        var session = SessionState()
        session.lease = .seconds(10)
        let spoke = NIODeadline.now()
        session.isKept(since: spoke)
        #expect(session.life.end == spoke + .seconds(8))
    }

    @Test func `a session that may have expired between two keep-alives counts as interrupted`() {
        var session = SessionState()
        session.lease = .seconds(10)
        session.isKept(since: .now())
        let before = session.life
        session.isKept(since: .now())
        #expect(before.goesOn(in: session.life))
        session.life.end = .now() - .milliseconds(1)
        session.isKept(since: .now())
        #expect(!before.goesOn(in: session.life))
    }
}
