import NIOCore
import Testing

@testable import FlotillaWire

/// Tests `writeLittle` and `writeRaw`, which write directly into the storage of a `ByteBuffer`.
@Suite struct WritingInPlaceTests {
    @Test func `writing to a slice or a copy of a buffer does not change the original`() throws {
        let whole = ByteBuffer(string: "abcdef")
        var (slice, copy) = (try #require(whole.getSlice(at: 1, length: 2)), whole)
        slice.writeLittle(UInt16(0x3231))
        copy.moveReaderIndex(forwardBy: 4)
        copy.writeRaw(slice)
        #expect([whole, slice, copy].map { String(buffer: $0) } == ["abcdef", "bc12", "efbc12"])
    }

    @Test func `a buffer grows as needed for in-place writes`() {
        var buffer = ByteBuffer()
        for number in 0..<1_000 as Range<UInt32> { buffer.writeLittle(number) }
        buffer.writeRaw(ByteBuffer())
        #expect((0..<1_000).map { _ in buffer.readInteger(endianness: .little, as: UInt32.self) } == Array(0..<1_000))
        #expect(buffer.readableBytes == 0)
    }
}
