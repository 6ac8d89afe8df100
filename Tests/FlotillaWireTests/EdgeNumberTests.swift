import FlotillaWire
import NIOCore
import Testing

/// Tests decoding with every numeric field of every message set to extreme values.
struct EdgeNumberTests {
    private static let longEdges: [UInt64] = [0, 1, 1 << 62, 1 << 63, .max]
    private static let shortEdges: [UInt32] = [0, 1, 1 << 30, 1 << 31, .max]

    /// Returns the counters in a value, such as indexes and terms. Receivers add to these counters without checking for
    /// overflow.
    private func risingNumbers(in value: Any, _ label: String? = nil) -> [UInt64] {
        switch value {
        case let index as LogIndex: [index.rawValue]
        case let term as Term: [term.rawValue]
        case let incarnation as Incarnation: [incarnation.rawValue]
        case let number as UInt64: ["lastBatch", "offset", "length"].contains(label) ? [number] : []
        case is ByteBuffer, is String, is any UniqueIdentifier: []
        default: Mirror(reflecting: value).children.flatMap { risingNumbers(in: $0.value, $0.label) }
        }
    }

    @Test("A counter is rejected if adding to it could overflow", arguments: Sample.all)
    func edges(sample: Sample) throws {
        let frame = sample.frame
        let type = try #require(FrameType(rawValue: frame.getInteger(at: 4) ?? 0))
        let body = try #require(
            frame.getSlice(at: FrameHeader.byteCount, length: frame.readableBytes - FrameHeader.byteCount))
        #expect(risingNumbers(in: sample.message).allSatisfy { $0 <= Limits.position })
        for place in stride(from: 0, through: body.readableBytes - 4, by: 1) {
            for edge in Self.shortEdges {
                var changed = body
                changed.setInteger(edge, at: changed.readerIndex + place, endianness: .little)
                // Decoding may throw, but must not trap.
                _ = try? Message.decode(type, body: changed)
            }
        }
        for place in stride(from: 0, through: body.readableBytes - 8, by: 1) {
            for edge in Self.longEdges {
                var changed = body
                changed.setInteger(edge, at: changed.readerIndex + place, endianness: .little)
                guard let message = try? Message.decode(type, body: changed), edge > Limits.position else { continue }
                let highest = risingNumbers(in: message).max() ?? 0
                #expect(highest <= Limits.position, "\(edge) at byte \(place)")
            }
        }
    }

    @Test("Incarnations, batch numbers and file offsets have the same limit as log indexes")
    func limits() throws {
        func isRead(_ message: Message) -> Bool { (try? Message.decode(frame: message.frame())) == message }
        func hello(starts: UInt64, batch: UInt64) -> Message {
            var node = Sample.node(1)
            node.incarnation = Incarnation(starts)
            return .hello(Hello(role: .peer(node, .log, Hello.Start(number: .max, previous: .max, lastBatch: batch))))
        }
        func ping(batch: UInt64) -> Message {
            .peer(
                .ping(.init(sequence: .max, digest: .max, count: .max, lastBatch: batch, isFull: false, wallClock: 0)))
        }
        func request(offset: UInt64) -> Message {
            let name = SnapshotName(index: 1, term: 1)
            return .request(.archive(.readSnapshot(Sample.uid(1), name, .file(offset: offset))))
        }
        let (last, beyond) = (Limits.position, Limits.position + 1)
        #expect(isRead(hello(starts: last, batch: last)) && isRead(ping(batch: last)) && isRead(request(offset: last)))
        #expect(!isRead(hello(starts: beyond, batch: 1)) && !isRead(hello(starts: 1, batch: beyond)))
        #expect(!isRead(ping(batch: beyond)) && !isRead(request(offset: beyond)))
    }
}
