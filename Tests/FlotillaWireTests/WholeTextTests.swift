import FlotillaWire
import NIOCore
import Testing

@Suite struct WholeTextTests {
    @Test(arguments: [0, 255, 256, 70_000]) func `writeWholeText does not truncate`(count: Int) throws {
        let text = String(repeating: "ü", count: count)
        var buffer = ByteBuffer()
        buffer.writeWholeText(text)
        buffer.writeBool(true)
        var reader = WireReader(buffer)
        #expect(try reader.wholeText() == text)
        #expect(reader.remaining == 1)
    }

    @Test(arguments: [[5, 0, 0, 0, 65], [1, 0, 0, 0, 255], [255, 255, 255, 255]] as [[UInt8]])
    func `wholeText rejects truncated input and invalid UTF-8`(bytes: [UInt8]) {
        var reader = WireReader(ByteBuffer(bytes: bytes))
        #expect(throws: WireError.self) { try reader.wholeText() }
    }
}
