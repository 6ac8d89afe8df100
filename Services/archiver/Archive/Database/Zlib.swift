import CZlib
import NIOCore

/// Compresses and decompresses chunks of known length in the zlib format (RFC 1950).
enum Zlib {
    /// An error from compression or decompression.
    struct Failure: Error, CustomStringConvertible {
        let description: String
    }

    /// The size at which data is split into separately compressed chunks.
    static let pieceBytes = 1 << 20

    /// Compresses `bytes` into one zlib stream.
    ///
    /// - Parameter level: from 1 (fastest) to 9 (smallest output).
    static func compress(_ bytes: ByteBuffer, level: Int) throws(Failure) -> [UInt8] {
        let limit = compressBound(uLong(bytes.readableBytes))
        var status = Z_OK
        let compressed = [UInt8](unsafeUninitializedCapacity: Int(limit)) { target, count in
            var length = limit
            status = bytes.withUnsafeReadableBytes { source in
                compress2(
                    target.baseAddress, &length, source.bindMemory(to: UInt8.self).baseAddress, uLong(source.count),
                    Int32(level))
            }
            count = status == Z_OK ? Int(length) : 0
        }
        guard status == Z_OK else { throw Failure(description: "zlib can't compress: error \(status)") }
        return compressed
    }

    /// Decompresses data that must yield exactly `count` bytes. It allocates memory for only that many, however far the
    /// data would expand.
    static func decompress(_ compressed: [UInt8], count: Int) throws(Failure) -> ByteBuffer {
        // Allocate one extra byte to detect output that is too long. This also gives zlib the buffer that it requires
        // for empty output.
        var length = uLong(count + 1)
        var status = Z_OK
        var used = uLong(compressed.count)
        let bytes = [UInt8](unsafeUninitializedCapacity: count + 1) { target, written in
            status = uncompress2(target.baseAddress, &length, compressed, &used)
            written = status == Z_OK ? Int(length) : 0
        }
        guard status == Z_OK, bytes.count == count, used == compressed.count else {
            throw Failure(
                description: status == Z_OK
                    ? "the data does not decompress to \(count) bytes" : "zlib can't decompress: error \(status)")
        }
        return ByteBuffer(bytes: bytes)
    }

    /// Returns the CRC-32 that zlib and Python's `zlib.crc32` compute. `before` is the CRC-32 of the preceding bytes.
    static func checksum(_ bytes: ByteBuffer, continuing before: UInt32 = 0) -> UInt32 {
        bytes.withUnsafeReadableBytes { bytes in
            UInt32(
                truncatingIfNeeded: crc32_z(uLong(before), bytes.bindMemory(to: UInt8.self).baseAddress, bytes.count))
        }
    }
}
