import NIOCore
import NIOHTTP2

/// Tells the errors that end a connection from those of one stream.
///
/// Their types don't: a frame that waits behind a full socket fails with `NoSuchStream` if its call is cancelled meanwhile, and so
/// does a client that breaks the protocol. But only for the latter the library sends GOAWAY first.
final class HTTP2Verdict: NIOHTTP2FrameDelegate {
    private var hasGivenUp = false

    func wroteFrame(_ frame: HTTP2Frame) {
        if frame.streamID == .rootStream, case .goAway = frame.payload { hasGivenUp = true }
    }

    func endsConnection(_ error: any Error) -> Bool {
        hasGivenUp || !(error is any NIOHTTP2Error || error is NIOHTTP2Errors.StreamError)
    }
}

extension NIOHTTP2Handler {
    /// Reservations bound the memory, so windows are refilled as soon as half is used.
    static let windowBytes = 4 << 20
    private static let streams = 16_384

    static func forGRPC(reportingTo verdict: HTTP2Verdict) -> NIOHTTP2Handler {
        var connection = ConnectionConfiguration()
        connection.initialSettings = [
            HTTP2Setting(parameter: .maxConcurrentStreams, value: streams),
            HTTP2Setting(parameter: .initialWindowSize, value: windowBytes),
            HTTP2Setting(parameter: .maxHeaderListSize, value: 16 << 10),
        ]
        // These checks protect proxies. The gateway passes no header on, and messages have their own lengths.
        (connection.headerBlockValidation, connection.contentLengthValidation) = (.disabled, .disabled)
        // Behind a full socket, the headers of each stream wait among these.
        connection.maximumBufferedControlFrames = 2 * streams
        // Go's client pings after each answer, and may cancel all its calls at once. The default limits would disconnect it.
        var stream = StreamConfiguration()
        connection.controlFrameRateLimit.windowLength = .milliseconds(1)
        connection.maximumConnectionGlitches = .max
        connection.maximumSequentialEmptyDataFrames = streams
        stream.streamResetFrameRateLimit.windowLength = .zero
        stream.streamErrorRateLimit.windowLength = .zero
        return NIOHTTP2Handler(
            mode: .server, frameDelegate: verdict, connectionConfiguration: connection, streamConfiguration: stream)
    }
}
