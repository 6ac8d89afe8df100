import NIOCore
import Testing

@testable import FlotillaWire

/// Writes that bypass those of `ByteBuffer`, and hints for the processor's cache.
@Suite struct WritingInPlaceTests {
    @Test func `a write to a slice or a shared buffer changes no other`() throws {
        let whole = ByteBuffer(string: "abcdef")
        var (slice, copy) = (try #require(whole.getSlice(at: 1, length: 2)), whole)
        slice.writeLittle(UInt16(0x3231))
        copy.moveReaderIndex(forwardBy: 4)
        copy.writeRaw(slice)
        #expect([whole, slice, copy].map { String(buffer: $0) } == ["abcdef", "bc12", "efbc12"])
    }

    @Test func `a buffer grows for what is written`() {
        var buffer = ByteBuffer()
        for number in 0..<1_000 as Range<UInt32> { buffer.writeLittle(number) }
        buffer.writeRaw(ByteBuffer())
        #expect((0..<1_000).map { _ in buffer.readInteger(endianness: .little, as: UInt32.self) } == Array(0..<1_000))
        #expect(buffer.readableBytes == 0)
    }

    @Test func `a range has each line that its bytes touch, and may name freed memory`() {
        func range(_ address: UInt, _ bytes: Int) -> MemoryRange {
            MemoryRange(UnsafeRawPointer(bitPattern: address), bytes: bytes)
        }
        #expect([range(4_096, 64), range(4_100, 64), range(4_096, 1 << 20)].map(\.packed) == [4_097, 4_098, 4_159])
        range(4_096, 1_000).prefetch()
    }
}
