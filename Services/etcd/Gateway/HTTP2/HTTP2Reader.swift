import NIOCore

/// Parses the bytes from a client into HTTP/2 frames, and performs all protocol checks that do not depend on a stream's
/// state.
struct HTTP2Reader {
    private static let preface = ByteBuffer(staticString: "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")

    private var rest = ByteBuffer()
    private var hasPreface = false
    /// The highest stream ID that the client has opened.
    private var lastStream: StreamID = 0
    /// An incomplete header block, whose last CONTINUATION frame has not arrived yet.
    private var block: (stream: StreamID, bytes: ByteBuffer, isLast: Bool)?
    private var decoder = HeaderDecoder()

    mutating func append(_ bytes: ByteBuffer) {
        if rest.readableBytes == 0 { rest = bytes } else { rest.writeImmutableBuffer(bytes) }
    }

    /// Parses the next frame, skipping frames that need no handling.
    ///
    /// - Returns: `nil` if no complete frame is buffered.
    mutating func next() throws -> HTTP2Frame? {
        if !hasPreface {
            guard let start = rest.readSlice(length: Self.preface.readableBytes) else { return nil }
            guard start == Self.preface else { throw HTTP2Error(.protocolError, "the connection has no preface") }
            hasPreface = true
        }
        while let (start, flags, stream) = rest.peekMultipleIntegers(as: (UInt32, UInt8, UInt32).self) {
            let length = Int(start >> 8)
            guard length <= HTTP2Limits.frameBytes else {
                throw HTTP2Error(.frameSize, "a frame has \(length) bytes, the limit is \(HTTP2Limits.frameBytes)")
            }
            guard let payload = rest.getSlice(at: rest.readerIndex + HTTP2Limits.headBytes, length: length) else {
                break
            }
            rest.moveReaderIndex(forwardBy: HTTP2Limits.headBytes + length)
            let (kind, id) = (HTTP2Frame.Kind(rawValue: UInt8(start & 255)), stream & UInt32(HTTP2Limits.highest))
            try check(kind, on: id, length: length)
            if let frame = try frame(kind, HTTP2Frame.Flags(rawValue: flags), on: id, payload) { return frame }
        }
        // Copy the unread bytes out of the read buffer, so that the channel can reuse that buffer.
        if rest.readerIndex > 0 { rest = rest.readableBytes > 0 ? ByteBuffer(buffer: rest) : ByteBuffer() }
        return nil
    }

    private func check(_ kind: HTTP2Frame.Kind?, on id: StreamID, length: Int) throws {
        guard block?.stream == (kind == .continuation ? id : nil) else {
            throw HTTP2Error(.protocolError, "the frames of a header block don't follow each other")
        }
        guard let kind else { return }
        let wasOpened = id % 2 == 1 && id <= lastStream
        let (fitsStream, fitsLength) =
            switch kind {
            case .data: (wasOpened, true)
            case .headers, .continuation: (id % 2 == 1, true)
            case .priority: (id != 0, length == 5)
            case .reset: (wasOpened, length == 4)
            case .settings: (id == 0, length % 6 == 0)
            case .pushPromise: (false, true)
            case .ping: (id == 0, length == 8)
            case .goAway: (id == 0, length >= 8)
            case .windowUpdate: (id == 0 || wasOpened, length == 4)
            }
        guard fitsStream else { throw HTTP2Error(.protocolError, "stream \(id) can't have a \(kind) frame") }
        guard fitsLength else { throw HTTP2Error(.frameSize, "a \(kind) frame can't have \(length) bytes") }
    }

    private mutating func frame(
        _ kind: HTTP2Frame.Kind?, _ flags: HTTP2Frame.Flags, on id: StreamID, _ payload: ByteBuffer
    ) throws -> HTTP2Frame? {
        switch kind {
        case .data:
            return .data(
                id, try content(of: payload, flags, skipping: 0), counted: payload.readableBytes,
                isLast: flags.contains(.endStream))
        case .headers:
            lastStream = max(lastStream, id)
            block = (
                id, try content(of: payload, flags, skipping: flags.contains(.priority) ? 5 : 0),
                flags.contains(.endStream)
            )
            return try headers(flags)
        case .continuation:
            block?.bytes.writeImmutableBuffer(payload)
            return try headers(flags)
        case .reset: return .reset(id)
        case .settings where flags.contains(.acknowledgement):
            guard payload.readableBytes == 0 else { throw HTTP2Error(.frameSize, "an acknowledgement has settings") }
            return nil
        case .settings: return try settings(in: payload)
        case .ping: return flags.contains(.acknowledgement) ? .pong : payload.peekInteger().map(HTTP2Frame.ping)
        case .windowUpdate:
            let bytes = Int(payload.peekInteger(as: UInt32.self) ?? 0) & HTTP2Limits.highest
            guard bytes > 0 else { throw HTTP2Error(.protocolError, "an update adds nothing to its window") }
            return .windowUpdate(id, bytes)
        // GOAWAY needs no handling, because the client closes the connection itself when its calls have finished.
        case .goAway, .priority, .pushPromise, nil: return nil
        }
    }

    private func content(of payload: ByteBuffer, _ flags: HTTP2Frame.Flags, skipping skipped: Int) throws -> ByteBuffer
    {
        guard flags.contains(.padded) || skipped > 0 else { return payload }
        var rest = payload
        guard let padding: UInt8 = flags.contains(.padded) ? rest.readInteger() : 0,
            let content = rest.getSlice(
                at: rest.readerIndex + skipped, length: rest.readableBytes - skipped - Int(padding))
        else { throw HTTP2Error(.protocolError, "a frame is shorter than its padding and priority") }
        return content
    }

    private mutating func headers(_ flags: HTTP2Frame.Flags) throws -> HTTP2Frame? {
        guard block?.bytes.readableBytes ?? 0 <= 2 * HTTP2Limits.headerListBytes else {
            throw HTTP2Error(.excessiveLoad, "the headers have more than \(HTTP2Limits.headerListBytes) bytes")
        }
        guard flags.contains(.endHeaders), let whole = block.take() else { return nil }
        do { return .headers(whole.stream, try decoder.decode(whole.bytes), isLast: whole.isLast) } catch {
            throw HTTP2Error(.compression, "the headers can't be read: \(error)")
        }
    }

    private func settings(in payload: ByteBuffer) throws -> HTTP2Frame {
        var (rest, window, changesTable): (ByteBuffer, Int?, Bool) = (payload, nil, false)
        while let (number, value) = rest.readMultipleIntegers(as: (UInt16, UInt32).self) {
            switch HTTP2Frame.Setting(rawValue: number) {
            case .headerTableSize: changesTable = true
            case .streamWindow where value <= HTTP2Limits.highest: window = Int(value)
            case .streamWindow: throw HTTP2Error(.flowControl, "a window can't have \(value) bytes")
            case .enablePush where value > 1, .maxFrameSize where !(1 << 14..<1 << 24).contains(value):
                throw HTTP2Error(.protocolError, "setting \(number) can't be \(value)")
            default: break
            }
        }
        return .settings(streamWindow: window, changesHeaderTable: changesTable)
    }
}
