/// Shuts down an HTTP/2 connection without losing a call (RFC 9113, section 6.8).
///
/// The first GOAWAY asks the client to start no more calls. The response to a ping then proves that all started calls
/// have arrived, and a second GOAWAY names the last of their streams. When those calls have finished, another ping
/// confirms that the client has read their responses.
struct GracefulStop {
    private enum Phase { case serving, announced, draining, confirming, over }

    private var phase = Phase.serving

    var takesCalls: Bool { phase == .serving || phase == .announced }
    var isOver: Bool { phase == .over }

    mutating func begin(_ writer: inout HTTP2Writer) {
        writer.goAway(after: StreamID(HTTP2Limits.highest))
        writer.ping()
        phase = .announced
    }

    mutating func receivePong(lastStream: StreamID, _ writer: inout HTTP2Writer) {
        if phase == .confirming { phase = .over }
        guard phase == .announced else { return }
        writer.goAway(after: lastStream)
        phase = .draining
    }

    mutating func noteNoCalls(_ writer: inout HTTP2Writer) {
        guard phase == .draining else { return }
        writer.ping()
        phase = .confirming
    }

    /// Finishes the shutdown of an idle connection without waiting for a ping response, because some clients do not
    /// read while they are idle.
    mutating func endIdle(lastStream: StreamID, _ writer: inout HTTP2Writer) {
        if phase == .announced { writer.goAway(after: lastStream) }
        phase = .over
    }
}
