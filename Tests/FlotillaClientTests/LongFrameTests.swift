import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// Tests the reassembly of a large response that arrives in thousands of small reads, as over a slow connection.
@Suite(.realTime) struct LongFrameTests {
    @Test func `receiving part of a large frame does not copy all earlier parts`() throws {
        let body = ByteBuffer(repeating: 7, count: 16 << 20)
        var sent = ByteBuffer()
        sent.writeFrame(.auxReply, correlation: 5) { $0.writeImmutableBuffer(body) }
        var frames = FrameAccumulator(limit: Limits.frameBytes)
        var received: [ByteBuffer] = []
        let time = try ContinuousClock().measure {
            while let part = sent.readSlice(length: min(4_096, sent.readableBytes)), part.readableBytes > 0 {
                frames.append(part)
                while let frame = try frames.next() { received.append(frame.body) }
            }
        }
        #expect(received == [body])
        // Copying the buffer on each of the 4,096 reads, 8 MiB on average, would far exceed this limit.
        #expect(time < .seconds(2))
    }
}
