import FlotillaWire
import NIOCore

/// Collects the frames for a client until the next flush. Short ones share a buffer, since TLS would make a record of each.
struct HTTP2Writer {
    /// Bytes for the socket, and what must live until that has taken them.
    typealias Part = (bytes: ByteBuffer, owner: AnyObject?)

    private var parts: [Part] = []
    private var partBytes = 0
    private var tail = ByteBuffer()
    private var lastTailBytes = 0
    private var owesTableSize = false

    /// It begins with the gateway's settings.
    init() {
        let settings: KeyValuePairs<HTTP2Frame.Setting, Int> = [
            .maxStreams: HTTP2Limits.streams, .streamWindow: HTTP2Limits.window,
            .maxHeaderListSize: HTTP2Limits.headerListBytes,
        ]
        begin(.settings, on: 0, length: 6 * settings.count)
        for (setting, value) in settings { tail.writeMultipleIntegers(setting.rawValue, UInt32(value)) }
        windowUpdate(on: 0, by: HTTP2Limits.window)
    }

    var byteCount: Int { partBytes + tail.readableBytes }

    mutating func drain() -> [Part] {
        seal()
        partBytes = 0
        return exchange(&parts, with: [])
    }

    // MARK: Streams

    /// - Parameter block: it must fit one frame.
    mutating func headers(_ block: ByteBuffer, on id: StreamID, isLast: Bool) {
        begin(
            .headers, isLast ? [.endHeaders, .endStream] : .endHeaders, on: id,
            length: block.readableBytes + (owesTableSize ? 1 : 0))
        // The gateway uses no table, so it confirms any limit with a size of 0 (RFC 7541, section 4.2).
        if exchange(&owesTableSize, with: false) { tail.writeInteger(UInt8(0x20)) }
        tail.writeRaw(block)
    }

    /// Writes one frame.
    ///
    /// - Parameter write: appends exactly `length` bytes.
    mutating func data(on id: StreamID, length: Int, _ write: (inout ByteBuffer) -> Void) {
        begin(.data, on: id, length: length)
        write(&tail)
    }

    /// Takes a number of whole frames from some bytes, and does not copy them.
    mutating func share(_ frames: Int, of bytes: inout ByteBuffer, on id: StreamID, owner: AnyObject) {
        seal()
        var head = ByteBuffer()
        head.writeFrameHead(.data, on: id, length: HTTP2Limits.frameBytes)
        for number in 1...frames {
            guard let payload = bytes.readSlice(length: HTTP2Limits.frameBytes) else { return }
            parts.append((head, nil))
            parts.append((payload, number == frames ? owner : nil))
            partBytes += HTTP2Limits.headBytes + HTTP2Limits.frameBytes
        }
    }

    /// Ends a stream that has no trailers.
    mutating func endData(on id: StreamID) { begin(.data, .endStream, on: id, length: 0) }

    mutating func reset(_ id: StreamID, _ code: HTTP2Error.Code) {
        begin(.reset, on: id, length: 4)
        tail.writeInteger(code.rawValue)
    }

    mutating func windowUpdate(on id: StreamID, by bytes: Int) {
        begin(.windowUpdate, on: id, length: 4)
        tail.writeInteger(UInt32(bytes))
    }

    // MARK: The connection

    mutating func acknowledgeSettings(changingHeaderTable: Bool) {
        begin(.settings, .acknowledgement, on: 0, length: 0)
        if changingHeaderTable { owesTableSize = true }
    }

    mutating func ping(_ payload: UInt64 = 0, _ flags: HTTP2Frame.Flags = []) {
        begin(.ping, flags, on: 0, length: 8)
        tail.writeInteger(payload)
    }

    mutating func goAway(after last: StreamID, _ code: HTTP2Error.Code = .noError) {
        begin(.goAway, on: 0, length: 8)
        tail.writeMultipleIntegers(last, code.rawValue)
    }

    private mutating func begin(_ kind: HTTP2Frame.Kind, _ flags: HTTP2Frame.Flags = [], on id: StreamID, length: Int) {
        if tail.capacity == 0 { tail.reserveCapacity(max(256, lastTailBytes)) }
        tail.writeFrameHead(kind, flags, on: id, length: length)
    }

    private mutating func seal() {
        guard tail.readableBytes > 0 else { return }
        lastTailBytes = tail.readableBytes
        partBytes += lastTailBytes
        parts.append((exchange(&tail, with: ByteBuffer()), nil))
    }
}
