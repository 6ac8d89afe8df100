import FlotillaWire
import NIOCore
import TestSupport
import Testing

@testable import FlotillaClient

/// A long answer arrives over a slow connection, in thousands of small parts.
@Suite(.realTime) struct LongFrameTests {
    @Test func `a part that arrives does not have all parts before it copied`() throws {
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
        // 4,096 copies of 8 MiB on average take many times as long.
        #expect(time < .seconds(2))
    }
}
