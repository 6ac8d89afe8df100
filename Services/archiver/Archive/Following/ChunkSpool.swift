import FlotillaCommandLine
import Foundation
import Synchronization

/// A temporary file that buffers the chunks of a snapshot until they are written to the database in one transaction.
/// The file is unlinked, so it disappears even if the process crashes.
final class ChunkSpool: Sendable {
    private struct Place {
        var kind: ChunkKind
        var rawBytes: Int
        var checksum: UInt32
        var offset: Int64
        var count: Int
    }

    private struct Places {
        var all: [Place] = []
        var end: Int64 = 0
    }

    private let descriptor: Int32
    private let places = Mutex(Places())

    /// Creates the file in a directory.
    init(directory: String) throws { descriptor = try UnnamedFile.open(in: directory) }

    deinit { close(descriptor) }

    /// The number of buffered chunks, and their total compressed size.
    var count: Int { places.withLock { $0.all.count } }
    var byteCount: Int64 { places.withLock { $0.end } }

    /// Appends a chunk to the file. Must not be called concurrently.
    func append(_ chunk: Chunk) throws {
        let end = byteCount
        var written = 0
        while written < chunk.data.count {
            let count = chunk.data.withUnsafeBytes { bytes in
                pwrite(
                    descriptor, bytes.baseAddress.map { $0 + written }, bytes.count - written,
                    off_t(end) + off_t(written))
            }
            if count < 0, errno == EINTR { continue }
            guard count > 0 else { throw ArchiveError(errno: errno, "can't write a snapshot beside the archive") }
            written += count
        }
        places.withLock { places in
            places.all.append(
                Place(
                    kind: chunk.kind, rawBytes: chunk.rawBytes, checksum: chunk.checksum, offset: end,
                    count: chunk.data.count))
            places.end += Int64(chunk.data.count)
        }
    }

    /// Reads the chunk at `position` from the file.
    subscript(position: Int) -> Chunk {
        get throws {
            let place = places.withLock { $0.all[position] }
            var read = 0
            let data = try [UInt8](unsafeUninitializedCapacity: place.count) { bytes, count in
                while read < place.count {
                    let more = pread(
                        descriptor, bytes.baseAddress.map { $0 + read }, place.count - read,
                        off_t(place.offset) + off_t(read))
                    if more < 0, errno == EINTR { continue }
                    guard more > 0 else {
                        throw ArchiveError(errno: errno, "can't read back a snapshot beside the archive")
                    }
                    read += more
                }
                count = read
            }
            return Chunk(stored: place.kind, rawBytes: place.rawBytes, checksum: place.checksum, data: data)
        }
    }
}
