import NIOCore
import Testing

@testable import FlotillaNode

@Suite struct FrameAssemblerTests {
    /// Reads frames as a connection does, and records the buffers in which the frames were presented.
    private struct Reader {
        var assembler = FrameAssembler()
        var isBudgeted = false
        var frames: [[UInt8]] = []
        /// The address and capacity of the buffer after each step that left a frame unfinished.
        var unfinished: [(address: UInt, capacity: Int)] = []
        var addresses: [UInt] = []

        mutating func read(_ bytes: ByteBuffer) {
            var arrived = bytes
            while var buffer = assembler.next(from: &arrived) {
                while let length = buffer.peekInteger(endianness: .little, as: UInt32.self),
                    let frame = buffer.readSlice(length: 4 + Int(length))
                {
                    frames.append(Array(frame.readableBytesView))
                    addresses.append(frame.address)
                }
                if buffer.readableBytes > 0 { unfinished.append((buffer.address, buffer.storageCapacity)) }
                assembler.keep(buffer, isBudgeted: isBudgeted)
            }
        }

        mutating func read(_ stream: [UInt8], inPartsOf size: Int) {
            for start in stride(from: 0, to: stream.count, by: size) {
                read(ByteBuffer(bytes: stream[start..<min(start + size, stream.count)]))
            }
        }
    }

    private func frame(_ length: Int) -> [UInt8] {
        var buffer = ByteBuffer()
        buffer.writeInteger(UInt32(length), endianness: .little)
        return Array(buffer.readableBytesView) + (0..<length).map { UInt8(truncatingIfNeeded: $0 % 251 + length) }
    }

    @Test(arguments: [1, 2, 3, 5, 16, 17, 100, 1_000, 4_096])
    func `frames arrive unchanged however the reads divide them`(size: Int) {
        let frames = [12, 13, 700, 12, 3_000, 40, 12].map(frame)
        var reader = Reader()
        reader.read(frames.flatMap { $0 }, inPartsOf: size)
        #expect(reader.frames == frames)
        #expect(reader.assembler.byteCount == 0 && reader.assembler.announcedLength == 0)
    }

    @Test func `the frames after an unfinished frame are not copied`() {
        let stream = frame(100) + frame(50)
        var reader = Reader()
        reader.read(ByteBuffer(bytes: stream[..<60]))
        #expect(reader.assembler.byteCount == 60 && reader.assembler.announcedLength == 100)
        let second = ByteBuffer(bytes: stream[60...])
        reader.read(second)
        #expect(reader.addresses.last == second.address + 44)
    }

    @Test func `after a long frame, the next frame of about that length stays in one buffer`() {
        var reader = Reader()
        reader.read(frame(100_000), inPartsOf: 1_024)
        #expect(Set(reader.unfinished.map(\.capacity)).count > 2)
        reader.unfinished = []
        reader.read(frame(110_000), inPartsOf: 1_024)
        // The first step presents the buffer of the read.
        #expect(Set(reader.unfinished.dropFirst().map(\.address) + reader.addresses.suffix(1)).count == 1)
    }

    @Test func `an earlier frame reserves no memory for a connection that may wait for the upload budget`() {
        var reader = Reader(isBudgeted: true)
        reader.read(frame(100_000), inPartsOf: 1_024)
        reader.unfinished = []
        reader.read(Array(frame(100_000).prefix(2_048)), inPartsOf: 1_024)
        #expect(reader.unfinished.map(\.capacity) == [1_024, 4_096])
    }

    @Test func `an unusually long frame reserves no memory before its bytes arrive`() {
        var header = ByteBuffer()
        header.writeInteger(UInt32(16 << 20), endianness: .little)
        var reader = Reader()
        reader.read(frame(100_000), inPartsOf: 1_024)
        reader.unfinished = []
        reader.read(Array(header.readableBytesView) + [UInt8](repeating: 1, count: 65_532), inPartsOf: 1_024)
        #expect(reader.unfinished.count == 64)
        // `ByteBuffer` rounds a capacity up to a power of two.
        for (step, buffer) in reader.unfinished.enumerated() { #expect(buffer.capacity < 8 * 1_024 * (step + 1)) }
    }
}

extension ByteBuffer {
    /// The address of the first readable byte.
    fileprivate var address: UInt { withUnsafeReadableBytes { UInt(bitPattern: $0.baseAddress) } }
}
