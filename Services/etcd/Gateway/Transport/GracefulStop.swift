import NIOCore
import NIOHTTP2

/// Ends an HTTP/2 connection without losing a call (RFC 9113, section 6.8).
///
/// The first GOAWAY asks the client to start no more calls. The answer to a ping shows that all which it has started have arrived,
/// and the second GOAWAY names the last of them. When they have ended, another ping shows that the client has read their answers.
///
/// The frames go past swift-nio-http2. After a GOAWAY without open streams it would take a crossing call for a fatal error.
struct GracefulStop {
    private enum Phase { case serving, announced, draining, confirming, over }

    private var phase = Phase.serving
    /// The frames to send.
    private var frames = ByteBuffer()

    var takesCalls: Bool { phase == .serving || phase == .announced }
    var isUnderWay: Bool { phase != .serving }
    var isOver: Bool { phase == .over }

    mutating func begin() {
        goAway(after: .maxID)
        ping()
        phase = .announced
    }

    mutating func receivePong(lastStream: HTTP2StreamID) {
        if phase == .confirming { phase = .over }
        guard phase == .announced else { return }
        goAway(after: lastStream)
        phase = .draining
    }

    /// Ends a connection without calls. Some clients read nothing while they are idle, so they answer no ping.
    mutating func endIdle(lastStream: HTTP2StreamID) {
        if phase == .announced { goAway(after: lastStream) }
        phase = .over
    }

    /// The frames to send now.
    mutating func takeFrames(hasCalls: Bool) -> ByteBuffer {
        if phase == .draining, !hasCalls {
            ping()
            phase = .confirming
        }
        return exchange(&frames, with: ByteBuffer())
    }

    private mutating func goAway(after last: HTTP2StreamID) { add(type: 7, payload: UInt64(Int(last)) << 32) }
    private mutating func ping() { add(type: 6, payload: 0) }

    /// Both frames have eight bytes, no flags and no stream.
    private mutating func add(type: UInt32, payload: UInt64) {
        frames.writeMultipleIntegers(8 << 8 | type, UInt8(0), UInt32(0), payload)
    }
}
