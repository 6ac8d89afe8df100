import FlotillaWire
import NIOCore

/// An HTTP/2 frame received from a client (RFC 9113, section 6).
///
/// The gateway implements HTTP/2 framing itself. In swift-nio-http2, framing takes longer than all the rest of a call,
/// and closing a stream takes time proportional to the number of newer streams. The library is still used to decode
/// headers.
enum HTTP2Frame: Equatable {
    /// A DATA frame.
    ///
    /// - Parameter counted: The payload length including padding, which counts towards the flow-control windows.
    case data(StreamID, ByteBuffer, counted: Int, isLast: Bool)
    case headers(StreamID, RequestHeaders, isLast: Bool)
    case reset(StreamID)
    case settings(streamWindow: Int?, changesHeaderTable: Bool)
    case ping(UInt64)
    case pong
    case windowUpdate(StreamID, Int)

    enum Kind: UInt8 {
        case data, headers, priority, reset, settings, pushPromise, ping, goAway, windowUpdate, continuation
    }

    struct Flags: OptionSet {
        let rawValue: UInt8

        static var endStream: Self { Self(rawValue: 1) }
        static var acknowledgement: Self { Self(rawValue: 1) }
        static var endHeaders: Self { Self(rawValue: 4) }
        static var padded: Self { Self(rawValue: 8) }
        static var priority: Self { Self(rawValue: 32) }
    }

    enum Setting: UInt16 {
        case headerTableSize = 1
        case enablePush, maxStreams, streamWindow, maxFrameSize, maxHeaderListSize
    }
}

/// The ID of an HTTP/2 stream. The ID 0 refers to the connection as a whole.
typealias StreamID = UInt32

enum HTTP2Limits {
    static let headBytes = 9
    /// The maximum payload of a frame. This is HTTP/2's default, which the gateway uses in both directions.
    static let frameBytes = 16 << 10
    static let headerListBytes = 16 << 10
    static let streams = 16_384
    static let firstWindow = 65_535
    /// The largest valid flow-control window, which is also the highest valid stream ID.
    static let highest = Int(Int32.max)
    /// The size of the gateway's receive windows. Memory is limited by `Reservation` and not by flow control, so a
    /// window is refilled as soon as half of it is used.
    static let window = 4 << 20
}

/// An HTTP/2 connection error, after which the gateway closes the connection.
struct HTTP2Error: Error, Equatable, CustomStringConvertible {
    enum Code: UInt32 {
        case noError = 0
        case protocolError = 1
        case internalError = 2
        case flowControl = 3
        case streamClosed = 5
        case frameSize = 6
        case refusedStream = 7
        case compression = 9
        case excessiveLoad = 11
    }

    let code: Code
    let description: String

    init(_ code: Code, _ reason: String) { (self.code, description) = (code, "HTTP/2: \(reason)") }
}

extension ByteBuffer {
    mutating func writeFrameHead(
        _ kind: HTTP2Frame.Kind, _ flags: HTTP2Frame.Flags = [], on stream: StreamID, length: Int
    ) {
        writeInPlace(atMost: HTTP2Limits.headBytes) { room in
            room.storeBytes(of: (UInt32(length) << 8 | UInt32(kind.rawValue)).bigEndian, as: UInt32.self)
            room[4] = flags.rawValue
            room.storeBytes(of: stream.bigEndian, toByteOffset: 5, as: UInt32.self)
            return HTTP2Limits.headBytes
        }
    }

    /// Writes an HPACK literal header field without indexing (RFC 7541, section 6.2.2).
    mutating func writeHeader(_ name: String, _ value: String) {
        writeInteger(UInt8(0))
        for text in [name, value] {
            var rest = text.utf8.count - 127
            writeInteger(UInt8(min(127, text.utf8.count)))
            while rest >= 128 {
                writeInteger(UInt8(rest & 127 | 128))
                rest >>= 7
            }
            if rest >= 0 { writeInteger(UInt8(rest)) }
            writeString(text)
        }
    }
}
