import FlotillaWire
import NIOCore

/// Encodes the bytes of a snapshot file without writing a file.
package struct SnapshotEncoder: Sendable {
    /// The first bytes of the file: its header and metadata.
    package let start: ByteBuffer
    private let seed: UInt32
    private var offset: UInt64
    private var tally = SnapshotTally()

    /// Begins a snapshot.
    ///
    /// - Parameter salt: a random number, so that no block of another file is valid in this one.
    package init(_ metadata: SnapshotMetadata, salt: UInt64) {
        var encoded = ByteBuffer()
        metadata.encode(into: &encoded)
        var (bytes, seed) = SnapshotHeader(metadata: encoded, salt: salt).encoded()
        bytes.writeImmutableBuffer(encoded)
        start = bytes
        self.seed = seed
        offset = UInt64(bytes.readableBytes)
    }

    /// Encodes a `SnapshotPiece` as a block. Pass the live indexes first, then the sessions, and then the state.
    ///
    /// - Throws: `corrupt` if the encoded live indexes are invalid.
    package mutating func block(_ piece: SnapshotPiece) throws(StorageError) -> ByteBuffer {
        switch piece {
        case .session(let payload): return block(.session, payload)
        case .state(let payload): return block(.state, payload)
        case .live(let payload):
            var live = LiveIndexes()
            do { try live.append(encoded: payload) } catch { throw StorageError(.corrupt, error.message) }
            tally.liveIndexes += UInt64(live.count)
            return block(.live, payload)
        }
    }

    private mutating func block(_ kind: SnapshotBlockKind, _ payload: ByteBuffer) -> ByteBuffer {
        var (bytes, checksum) = SnapshotBlock(kind, payload: payload).encoded(seed: seed, offset: offset)
        tally.add(kind, checksum: checksum)
        bytes.writeImmutableBuffer(payload)
        offset += UInt64(bytes.readableBytes)
        return bytes
    }

    /// Returns the encoded end block, which forms the last bytes of the file.
    package func end() -> ByteBuffer {
        let length = offset + UInt64(SnapshotEnd.byteCount)
        return SnapshotEnd(tally: tally, length: length).encoded(seed: seed, offset: offset)
    }
}
