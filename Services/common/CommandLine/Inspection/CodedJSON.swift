import FlotillaText
import FlotillaWire
import NIOCore

/// Converts one `FlotillaCodable` value to JSON, without knowing its type. The value can arrive in chunks, and only an
/// incomplete string or number is buffered.
///
/// A byte string becomes `{"$hex":"…"}`, and a number that JSON lacks becomes the string `nan`, `inf` or `-inf`.
struct CodedJSON {
    private struct Container {
        let isMap: Bool
        /// The number of items, in which a map's field counts twice.
        let count: UInt64
        var written: UInt64 = 0
    }

    /// The bytes with which every value starts.
    private static let mark: [UInt8] = [0xd9, 0xd9, 0xf7]
    private static let depthMax = 64

    private var open: [Container] = []
    private var hasBegun = false
    private(set) var isComplete = false

    static func isCoded(_ bytes: ByteBuffer) -> Bool { bytes.readableBytesView.starts(with: mark) }

    /// Returns a whole value as JSON, or in hexadecimal if it does not describe itself.
    static func json(of bytes: ByteBuffer) -> [UInt8] {
        var (converter, rest, json) = (CodedJSON(), bytes, [UInt8]())
        let isValid = isCoded(bytes) && (try? converter.convert(&rest, into: &json)) != nil
        return isValid && converter.isComplete && rest.readableBytes == 0 ? json : hex(bytes.readableBytesView)
    }

    static func hex(_ bytes: some Sequence<UInt8>) -> [UInt8] {
        Array(#"{"$hex":"\#(Array(bytes).withUnsafeBytes(\.hexadecimal))"}"#.utf8)
    }

    /// Consumes the complete items at the start of `bytes`, up to the end of the value. The first chunk must be `isCoded`.
    mutating func convert(_ bytes: inout ByteBuffer, into json: inout [UInt8]) throws {
        if !exchange(&hasBegun, with: true) { bytes.moveReaderIndex(forwardBy: Self.mark.count) }
        while !isComplete, let (first, number, content) = try Self.readItem(&bytes) {
            if let container = open.last {
                let isName = container.isMap && container.written % 2 == 0
                guard !isName || first >> 5 == 3 else { throw WireError(.malformed, "a field whose name is no text") }
                if container.written > 0 { json.append(UInt8(ascii: container.isMap && !isName ? ":" : ",")) }
                open[open.count - 1].written += 1
            }
            try write(first, number, content, into: &json)
            while let container = open.last, container.written == container.count {
                json.append(UInt8(ascii: open.removeLast().isMap ? "}" : "]"))
            }
            isComplete = open.isEmpty
        }
    }

    /// Reads the head of a CBOR item, and the content of a string. Returns `nil` if some of these bytes are missing.
    private static func readItem(
        _ bytes: inout ByteBuffer
    ) throws -> (first: UInt8, number: UInt64, content: ByteBufferView)? {
        let view = bytes.readableBytesView
        guard let first = view.first else { return nil }
        guard first & 31 < 28 else { throw WireError(.malformed, "an item that begins with the byte \(first)") }
        let size = first & 31 < 24 ? 0 : 1 << Int(first & 31 - 24)
        guard view.count > size else { return nil }
        let number = size == 0 ? UInt64(first & 31) : view.dropFirst().prefix(size).reduce(0) { $0 << 8 | UInt64($1) }
        let length = first >> 5 == 2 || first >> 5 == 3 ? Int(clamping: number) : 0
        guard view.count - 1 - size >= length else { return nil }
        bytes.moveReaderIndex(forwardBy: 1 + size + length)
        return (first, number, view.dropFirst(1 + size).prefix(length))
    }

    private mutating func write(
        _ first: UInt8, _ number: UInt64, _ content: ByteBufferView, into json: inout [UInt8]
    ) throws {
        switch (first >> 5, first) {
        case (0, _): json += String(number).utf8
        case (1, _): json += String(-1 - Int128(number)).utf8
        case (2, _): json += Self.hex(content)
        case (3, _) where content.allSatisfy { (32..<127).contains($0) && $0 != 0x22 && $0 != 0x5c }:
            json.append(0x22)
            json += content
            json.append(0x22)
        case (3, _):
            guard let text = String(validating: content, as: UTF8.self) else {
                throw WireError(.malformed, "a text is not UTF-8")
            }
            json += try JSON.encode(text)
        case (4, _), (5, _):
            guard open.count < Self.depthMax, number <= .max / 2 else {
                throw WireError(.limit, "a value is too large")
            }
            let isMap = first >> 5 == 5
            open.append(Container(isMap: isMap, count: isMap ? 2 * number : number))
            json.append(UInt8(ascii: isMap ? "{" : "["))
        case (_, 0xf4): json += "false".utf8
        case (_, 0xf5): json += "true".utf8
        case (_, 0xf6): json += "null".utf8
        case (_, 0xf9...0xfb):
            let value =
                first == 0xfb
                ? Double(bitPattern: number)
                : first == 0xfa ? Double(Float(bitPattern: UInt32(number))) : Self.half(number)
            json += (value.isFinite ? "\(value)" : "\"\(value)\"").utf8
        default: throw WireError(.malformed, "an item that begins with the byte \(first)")
        }
    }

    /// `Float16` is not available on all platforms.
    private static func half(_ bits: UInt64) -> Double {
        let (exponent, fraction) = (Int(bits >> 10 & 31), Double(bits & 1_023))
        let sign: FloatingPointSign = bits >> 15 == 0 ? .plus : .minus
        guard exponent < 31 else { return fraction != 0 ? .nan : sign == .plus ? .infinity : -.infinity }
        return Double(sign: sign, exponent: max(exponent, 1) - 25, significand: fraction + (exponent == 0 ? 0 : 1_024))
    }
}
