import Flotilla
import NIOCore
import NIOHPACK
import Testing

@testable import FlotillaEtcd

struct HTTP2Tests {
    private static func frame(_ kind: UInt8, _ flags: UInt8, _ stream: UInt8, _ payload: [UInt8]) -> [UInt8] {
        [0, UInt8(payload.count >> 8), UInt8(payload.count & 255), kind, flags, 0, 0, 0, stream] + payload
    }

    /// Feeds the connection preface and the frames to an `HTTP2Reader` one byte at a time, and returns the parsed
    /// frames.
    private func read(_ frames: [[UInt8]]) throws -> [HTTP2Frame] {
        var (reader, found) = (HTTP2Reader(), [HTTP2Frame]())
        for byte in Array("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".utf8) + frames.joined() {
            reader.append(ByteBuffer(integer: byte))
            while let frame = try reader.next() { found.append(frame) }
        }
        return found
    }

    @Test func `the reader skips padding, priority fields and unknown frames, and joins continuations`() throws {
        let found = try read([
            Self.frame(4, 0, 0, [0, 4, 0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 99, 1, 2, 3, 4]),
            Self.frame(1, 8 | 32, 3, [2, 0, 0, 0, 0, 9, 0x83, 0, 0]), Self.frame(9, 4, 3, [0x84]),
            Self.frame(99, 0, 7, [1]),
            Self.frame(0, 8 | 1, 3, [1, 42, 0]), Self.frame(8, 0, 1, [0x80, 0, 0, 5]),
        ])
        let expected: [HTTP2Frame] = [
            .settings(streamWindow: 256, changesHeaderTable: true),
            .headers(3, RequestHeaders([":method": "POST", ":path": "/"]), isLast: false),
            .data(3, ByteBuffer(bytes: [42]), counted: 3, isLast: true), .windowUpdate(1, 5),
        ]
        #expect(found == expected)
    }

    private static let long = [UInt8](repeating: 0x83, count: 16_384)
    private static let faults: [([[UInt8]], HTTP2Error.Code)] = [
        ([frame(0, 0, 1, [])], .protocolError), ([frame(1, 4, 2, [])], .protocolError),
        ([frame(9, 4, 1, [])], .protocolError),
        ([frame(1, 0, 1, []), frame(99, 0, 1, [])], .protocolError), ([frame(1, 12, 1, [2, 0])], .protocolError),
        ([frame(8, 0, 0, [0, 0, 0, 0])], .protocolError), ([frame(4, 0, 0, [0, 5, 0, 0, 0, 1])], .protocolError),
        ([frame(4, 0, 0, [0, 4, 0x80, 0, 0, 0])], .flowControl), ([frame(6, 0, 0, [1])], .frameSize),
        ([frame(99, 0, 0, long + [0])], .frameSize), ([frame(1, 4, 1, [0xfe])], .compression),
        ([frame(1, 0, 1, long), frame(9, 0, 1, long), frame(9, 0, 1, [0])], .excessiveLoad),
    ]

    @Test(arguments: faults.indices) func `an invalid frame causes the matching connection error`(number: Int) {
        let error = #expect(throws: HTTP2Error.self) { try read(Self.faults[number].0) }
        #expect(error?.code == Self.faults[number].1)
    }

    private let meter = StoreMeter(bufferLimit: 1 << 30, in: GatewayMemory(limit: nil))

    private func answer(_ id: StreamID, with message: Encoded, in streams: inout GRPCStreams) throws {
        let head = try CallHead(
            .at(grpcPath: "/etcdserverpb.KV/Range"), timeout: nil, needsLeader: false, authority: "")
        let stream = GRPCStream(id, head, memory: try Reservation(of: meter))
        streams.add(stream)
        stream.add(ByteBuffer(bytes: message))
        stream.end(with: nil)
        streams.send(stream)
    }

    /// Flushes the streams' pending frames, and returns the DATA payloads by stream ID.
    private func flush(_ streams: inout GRPCStreams) -> [StreamID: Encoded] {
        streams.writeWaiting()
        var (all, data) = (ByteBuffer(), [StreamID: Encoded]())
        for part in streams.writer.drain() { all.writeImmutableBuffer(part.bytes) }
        while let (start, _, id) = all.readMultipleIntegers(as: (UInt32, UInt8, UInt32).self),
            let payload = all.readBytes(length: Int(start >> 8))
        {
            #expect(payload.count <= HTTP2Limits.frameBytes)
            if start & 255 == 0 { data[id, default: []] += payload }
        }
        return data
    }

    @Test func `a response respects the stream and connection windows, even if a window shrinks`() throws {
        var (streams, received) = (GRPCStreams(), Encoded())
        func total() -> Int {
            received += flush(&streams)[1] ?? []
            return received.count
        }
        let message = (0..<100_000).map { UInt8($0 % 251) }
        try streams.setStreamWindow(to: 3)
        try answer(1, with: message, in: &streams)
        #expect(total() == 3)
        try streams.setStreamWindow(to: 0)
        try streams.widen(1, by: 4)
        #expect(total() == 4)
        try streams.setStreamWindow(to: 1 << 20)
        #expect(total() == 65_535)
        try streams.widen(0, by: 34_470)
        #expect(total() == 100_005 && received == Encoded(buffer: ByteBuffer(grpcMessages: [message])))
        #expect(streams.open.isEmpty)
        #expect(throws: HTTP2Error.self) { for _ in 0..<2 { try streams.widen(0, by: HTTP2Limits.highest) } }
    }

    @Test(arguments: [false, true])
    func `only a watch stream whose own send window stays exhausted counts as frozen`(isSocketFull: Bool) throws {
        var streams = GRPCStreams()
        try streams.setStreamWindow(to: 10)
        let head = try CallHead(
            .at(grpcPath: "/etcdserverpb.Watch/Watch"), timeout: nil, needsLeader: false, authority: "")
        let (frozen, slow, idle): (StreamID, StreamID, StreamID) = (1, 3, 5)
        for (id, length) in [(frozen, 100), (slow, 100), (idle, 5)] {
            let stream = GRPCStream(id, head, memory: try Reservation(of: meter))
            streams.add(stream)
            stream.add([Encoded(repeating: 0, count: length)], sent: Signal())
            streams.send(stream)
        }
        try answer(7, with: Encoded(repeating: 0, count: 100), in: &streams)
        streams.isSocketFull = isSocketFull
        for _ in 0..<GRPCStreams.frozenSeconds {
            #expect(streams.checkForFrozenStreams().isEmpty)
            try streams.widen(slow, by: 1)
        }
        #expect(streams.checkForFrozenStreams().map(\.id) == (isSocketFull ? [] : [frozen]))
    }

    @Test func `after a full socket, a short response overtakes a long one, and a cancelled one is not sent`() throws {
        var streams = GRPCStreams()
        try streams.setStreamWindow(to: 1 << 30)
        try streams.widen(0, by: 1 << 30)
        streams.isSocketFull = true
        for (id, length) in [(1, 1 << 20), (3, 1), (5, 1)] {
            try answer(StreamID(id), with: Encoded(repeating: 0, count: length), in: &streams)
        }
        _ = streams.remove(3)
        #expect(flush(&streams).isEmpty)
        streams.isSocketFull = false
        #expect((0..<2).map { _ in flush(&streams).keys.sorted() } == [[1], [1, 5]])
        #expect(Array(streams.open.keys) == [1])
    }
}
