import NIOCore
import Testing

@testable import FlotillaArchive

@Suite struct ZlibTests {
    @Test(arguments: [0, 1, 1_000, 1 << 20], 1...9) func `compression round-trips`(count: Int, level: Int) throws {
        let bytes = ByteBuffer(bytes: (0..<count).map { UInt8(truncatingIfNeeded: $0 &* $0 >> 3) })
        let compressed = try Zlib.compress(bytes, level: level)
        #expect(try Zlib.decompress(compressed, count: count) == bytes)
    }

    /// Decompression allocates only the declared size, however far the data would expand.
    @Test func `data that decompresses to more or less than the declared size is rejected`() throws {
        let bomb = try Zlib.compress(ByteBuffer(repeating: 0, count: 16 << 20), level: 9)
        #expect(bomb.count < 32_000)
        for count in [0, 1, 1_000, (16 << 20) - 1, (16 << 20) + 1] {
            #expect(throws: Zlib.Failure.self) { try Zlib.decompress(bomb, count: count) }
        }
        let small = try Zlib.compress(ByteBuffer(string: "small"), level: 6)
        for length in small.indices {
            #expect(throws: Zlib.Failure.self) { try Zlib.decompress(Array(small[..<length]), count: 5) }
        }
        #expect(throws: Zlib.Failure.self) { try Zlib.decompress(small + [0], count: 5) }
        #expect(throws: Zlib.Failure.self) { try Zlib.decompress([], count: 0) }
    }

    @Test func `a chunk with an invalid declared size is rejected before memory is allocated`() throws {
        let chunk = Chunk(stored: .file, rawBytes: .max, checksum: 0, data: [1, 2, 3])
        #expect { try chunk.bytes("piece 3") } throws: {
            ($0 as? ArchiveError)?.code == .corrupted && "\($0)".contains("piece 3")
        }
        #expect(throws: ArchiveError.self) {
            try Chunk(stored: .file, rawBytes: -1, checksum: 0, data: [1, 2, 3]).bytes("piece 3")
        }
    }

    @Test func `the checksum is the standard CRC-32 and can be computed incrementally`() {
        // The check value of CRC-32/ISO-HDLC.
        #expect(Zlib.checksum(ByteBuffer(string: "123456789")) == 0xcbf4_3926)
        let first = Zlib.checksum(ByteBuffer(string: "1234"))
        #expect(Zlib.checksum(ByteBuffer(string: "56789"), continuing: first) == 0xcbf4_3926)
    }
}
