import NIOCore

/// Reads and writes whole files.
extension AsyncFiles {
    /// Reads a whole file.
    ///
    /// - Throws: `EFBIG` if the file is longer than `limit`, and errors of the file system.
    func contents(of path: String, atMost limit: Int) async throws(FileSystemError) -> ByteBuffer {
        let size = try await size(path) ?? 0
        guard size <= UInt64(limit) else { throw FileSystemError.tooLong(path) }
        return try await with(path) { (file) async throws(FileSystemError) in
            let memory = AlignedMemory(capacity: Self.pieceBytes)
            var contents = ByteBuffer()
            contents.reserveCapacity(Int(size))
            while contents.readableBytes < limit {
                let wanted = min(memory.capacity, limit - contents.readableBytes)
                let count = try await read(file, at: UInt64(contents.readableBytes), count: wanted, into: memory)
                contents.writeBytes(UnsafeRawBufferPointer(rebasing: memory.bytes[..<count]))
                if count < wanted { break }
            }
            return contents
        }
    }

    /// Creates a file with these contents, without making it durable.
    func write(_ contents: [ByteBuffer], to path: String) async throws(FileSystemError) {
        try await with(path, [.write, .createNew]) { (file) async throws(FileSystemError) in
            let memory = AlignedMemory(capacity: Self.pieceBytes)
            var offset: UInt64 = 0
            for var rest in contents {
                while let piece = rest.readSlice(length: min(memory.capacity, rest.readableBytes)),
                    piece.readableBytes > 0
                {
                    piece.withUnsafeReadableBytes { bytes in
                        guard let base = bytes.baseAddress else { return }
                        memory.base.copyMemory(from: base, byteCount: bytes.count)
                    }
                    try await perform(.write(file, at: offset, count: piece.readableBytes, from: memory))
                    try await writeOut(file, at: offset, count: piece.readableBytes)
                    offset += UInt64(piece.readableBytes)
                }
            }
        }
    }

    private static var pieceBytes: Int { 256 << 10 }
}
