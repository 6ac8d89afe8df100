import FlotillaWire
import NIOCore
import NIOHPACK

/// A frame that a client has sent (RFC 9113, section 6).
///
/// The gateway has its own framing. That of swift-nio-http2 takes longer than all the rest of a call, and ending a stream costs it
/// a step for each younger one. The library still decodes the headers.
enum HTTP2Frame: Equatable {
    /// - Parameter counted: the length with its padding, which counts towards the windows.
    case data(StreamID, ByteBuffer, counted: Int, isLast: Bool)
    case headers(StreamID, HPACKHeaders, isLast: Bool)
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

/// 0 stands for the connection.
typealias StreamID = UInt32

enum HTTP2Limits {
    static let headBytes = 9
    /// The protocol's default, which the gateway keeps in both directions.
    static let frameBytes = 16 << 10
    static let headerListBytes = 16 << 10
    static let streams = 16_384
    static let firstWindow = 65_535
    /// The highest window, and the highest ID of a stream.
    static let highest = Int(Int32.max)
    /// The windows for requests. Reservations bound the memory, so a window is refilled as soon as half is used.
    static let window = 4 << 20
}

/// An error that ends a connection.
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

    /// Writes a header that no table remembers (RFC 7541, section 6.2.2).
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
