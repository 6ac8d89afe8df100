import FlotillaWire
import NIOCore
import Testing

struct MessageTests {
    private func body(of sample: Sample) throws -> (type: FrameType, body: ByteBuffer) {
        let frame = sample.frame
        let header = try #require(
            try frame.withUnsafeReadableBytes { try FrameHeader.load(from: $0, limit: Limits.frameBytes) })
        #expect(header.frameLength == frame.readableBytes)
        #expect(header.correlation == sample.correlation)
        let type = try #require(FrameType(rawValue: header.type))
        return (type, try #require(frame.getSlice(at: FrameHeader.byteCount, length: header.bodyLength)))
    }

    @Test("Every message round-trips through its encoding", arguments: Sample.all)
    func roundTrip(sample: Sample) throws {
        #expect(try Message.decode(frame: sample.frame) == sample.message)
    }

    @Test("There is a sample of every frame type")
    func completeness() throws {
        let types = Set(try Sample.all.map { try body(of: $0).type })
        #expect(types == Set(FrameType.allCases))
        #expect(Set(Sample.all.map(\.name)).count == Sample.all.count)
    }

    @Test("A truncated message body is rejected unless only optional fields are missing", arguments: Sample.all)
    func truncation(sample: Sample) throws {
        let (type, body) = try body(of: sample)
        // The decoder does not validate log entries, except that it requires enough bytes for their headers.
        var required = body.readableBytes
        if case .consensus(_, _, let entries) = sample.message { required -= entries.readableBytes }
        let shorter = sample.shorter
        let shorterLengths = try shorter.map { try self.body(of: $0).body.readableBytes }
        for length in 0..<body.readableBytes {
            let cut = try #require(body.getSlice(at: body.readerIndex, length: length))
            if let form = shorterLengths.firstIndex(of: length) {
                #expect(try Message.decode(type, body: cut) == shorter[form].message)
            } else if length < required {
                #expect(throws: WireError.self, "\(length) of \(body.readableBytes) bytes") {
                    try Message.decode(type, body: cut)
                }
            } else {
                _ = try? Message.decode(type, body: cut)
            }
        }
    }

    @Test("An incomplete frame is not decoded", arguments: Sample.all)
    func incompleteFrames(sample: Sample) throws {
        let frame = sample.frame
        for length in 0..<frame.readableBytes {
            let cut = try #require(frame.getSlice(at: 0, length: length))
            #expect(try Message.decode(frame: cut) == nil)
        }
    }

    @Test("Trailing fields from a newer minor version are ignored", arguments: Sample.all.filter(\.isWhole))
    func trailingBytes(sample: Sample) throws {
        if case .consensus(.appendEntries, _, _) = sample.message { return }
        var (type, body) = try body(of: sample)
        body.writeString("added later")
        #expect(try Message.decode(type, body: body) == sample.message)
    }

    @Test("Each decoder returns nil for frame types that it does not handle", arguments: FrameType.allCases)
    func wrongDecoder(type: FrameType) throws {
        let empty = ByteBuffer()
        let isConsensus = type.isConsensus
        let isPeer =
            (16...31).contains(type.rawValue) || (43...55).contains(type.rawValue) && type != .installSnapshot
        if !isConsensus { #expect(try ConsensusMessage.decode(type, body: empty) == nil) }
        if !isPeer { #expect(try PeerMessage.decode(type, body: empty) == nil) }
        if type.rawValue < 80 { #expect(try ClientRequest.decode(type, body: empty) == nil) }
        if type.rawValue < 80, type != .error { #expect(try ClientResponse.decode(type, body: empty) == nil) }
    }

    @Test("Frames are appended after a buffer's existing contents, in one call or in steps")
    func framesInSequence() throws {
        var buffer = ByteBuffer(string: "before")
        let start = buffer.beginFrame(.appendEntries, correlation: 9)
        #expect(start == 6)
        buffer.writeString("head")
        buffer.writeString("tail!")
        buffer.endFrame(from: start)
        buffer.writeFrame(.done, correlation: 4)
        buffer.moveReaderIndex(forwardBy: 6)
        let first = try #require(try buffer.withUnsafeReadableBytes { try FrameHeader.load(from: $0, limit: 100) })
        #expect(first == FrameHeader(type: 32, bodyLength: 9, correlation: 9))
        buffer.moveReaderIndex(forwardBy: first.frameLength)
        let second = try buffer.withUnsafeReadableBytes { try FrameHeader.load(from: $0, limit: 100) }
        #expect(second == FrameHeader(type: 92, bodyLength: 0, correlation: 4))
        #expect(buffer.readableBytes == FrameHeader.byteCount)
    }
}
