import FlotillaWire
import NIOCore

/// Buffers the outgoing HTTP/2 frames of a connection until the next flush. Short frames share one buffer, because TLS
/// would otherwise create a record for each frame.
struct HTTP2Writer {
    /// Bytes to write to the socket, and an optional object that must stay alive until the write has completed.
    typealias Part = (bytes: ByteBuffer, owner: AnyObject?)

    private var parts: [Part] = []
    private var partBytes = 0
    private var tail = ByteBuffer()
    private var lastTailBytes = 0
    private var owesTableSize = false

    /// Creates a writer that already contains the gateway's initial SETTINGS and WINDOW_UPDATE frames.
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

    /// Writes a HEADERS frame.
    ///
    /// - Parameter block: The encoded headers, which must fit into one frame.
    mutating func headers(_ block: ByteBuffer, on id: StreamID, isLast: Bool) {
        begin(
            .headers, isLast ? [.endHeaders, .endStream] : .endHeaders, on: id,
            length: block.readableBytes + (owesTableSize ? 1 : 0))
        // After the client changes its header table size, acknowledge the change with a size update of 0, because the
        // gateway uses no dynamic table (RFC 7541, section 4.2).
        if exchange(&owesTableSize, with: false) { tail.writeInteger(UInt8(0x20)) }
        tail.writeRaw(block)
    }

    /// Writes one DATA frame.
    ///
    /// - Parameter write: Must append exactly `length` bytes.
    mutating func data(on id: StreamID, length: Int, _ write: (inout ByteBuffer) -> Void) {
        begin(.data, on: id, length: length)
        write(&tail)
    }

    /// Writes `frames` full-size DATA frames whose payloads are slices of `bytes`, without copying. `owner` stays alive
    /// until the last frame is written.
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

    /// Writes an empty DATA frame with END_STREAM, to finish a stream that has no trailers.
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
