import FlotillaMachine
import FlotillaWire
import NIOCore

/// A snapshot consists of chunks of keys, followed by a final chunk with totals.
///
/// | bytes | chunk of keys | final chunk |
/// | --- | --- | --- |
/// | 1 | tag 1 | tag 2 |
/// | 4 | the number of keys, at least 1 | |
/// | 8 | | the total number of keys |
/// | 8 | | the total size of all keys and values |
///
/// Each key is encoded as the log index of the command that stored its value (8 bytes), the value's length (4), the
/// key's length (4), and the key's bytes. Keys are in ascending order across all chunks.
extension KeyValue {
    /// Always `true`, because equal states produce identical snapshots.
    ///
    /// A snapshot does not encode the shape of the B+ tree, which depends on the order of the commands.
    public static var hasComparableSnapshots: Bool { true }

    private enum Piece {
        static let keys: UInt8 = 1
        static let end: UInt8 = 2
    }

    /// The cursor of a snapshot that is being encoded. `behind` holds the last key that has been written.
    private enum Progress: Sendable {
        case start
        case behind(KeyBytes)
        case ended
    }

    public func snapshot() -> StateSnapshot? {
        let pairs = pairs
        return StateSnapshot(from: Progress.start) { progress in
            if case .ended = progress { return nil }
            if let (piece, last) = Self.piece(of: pairs, progress) {
                progress = .behind(last)
                return piece
            }
            progress = .ended
            return Self.lastPiece(of: pairs)
        } liveIndexes: {
            var indexes: [LogIndex] = []
            indexes.reserveCapacity(pairs.count)
            pairs.visit(from: Key([])) { pair in
                indexes.append(pair.place.index)
                return true
            }
            return LiveIndexes(indexes)
        }
    }

    /// Returns the next chunk of keys and the last key in that chunk, or `nil` if no keys remain.
    private static func piece(of pairs: KeyTree, _ progress: Progress) -> (piece: ByteBuffer, last: KeyBytes)? {
        // 64 bytes per key are usually enough. The buffer grows if the keys are longer.
        var piece = ByteBufferAllocator().buffer(capacity: min(pairs.count * 64, StateSnapshot.pieceBytes))
        piece.writeLittle(Piece.keys)
        piece.writeLittle(UInt32(0))
        var count: UInt32 = 0
        var last: KeyBytes?
        let before: Key? = if case .behind(let key) = progress { key.key } else { nil }
        pairs.visit(from: before ?? Key([])) { pair in
            if let before, count == 0, pair.key.equals(before.bytes) { return true }
            guard count == 0 || piece.writerIndex + pair.encodedByteCount <= StateSnapshot.pieceBytes else {
                return false
            }
            pair.encode(into: &piece)
            count += 1
            last = pair.key
            return true
        }
        piece.setInteger(count, at: 1, endianness: .little)
        return last.map { (piece, $0) }
    }

    private static func lastPiece(of pairs: KeyTree) -> ByteBuffer {
        var piece = ByteBuffer()
        piece.writeLittle(Piece.end)
        piece.writeLittle(UInt64(pairs.count))
        piece.writeLittle(UInt64(pairs.byteCount))
        return piece
    }

    public mutating func restore(_ piece: ByteBuffer) throws(WireError) {
        guard !isRestored else { throw WireError(.malformed, "a piece behind the last one") }
        var reader = WireReader(piece)
        switch try reader.integer(as: UInt8.self) {
        case Piece.keys:
            let count: UInt32 = try reader.integer()
            guard count > 0 else { throw WireError(.malformed, "a piece without keys") }
            for _ in 0..<count { try restoreKey(from: &reader) }
        case Piece.end:
            let count: UInt64 = try reader.integer()
            let bytes: UInt64 = try reader.integer()
            guard count == UInt64(pairs.count), bytes == UInt64(pairs.byteCount) else {
                throw WireError(
                    .malformed, "\(pairs.count) keys with \(pairs.byteCount) bytes instead of \(count) with \(bytes)")
            }
            isRestored = true
        case let tag: throw WireError(.malformed, "unknown piece \(tag) of a key-value machine")
        }
        guard reader.remaining == 0 else { throw WireError(.malformed, "bytes behind the keys") }
    }

    private mutating func restoreKey(from reader: inout WireReader) throws(WireError) {
        let place = ValuePlace(index: try reader.index(), length: try reader.integer())
        let key = try reader.block(limit: Limits.keyBytes)
        guard place.index > .zero, place.length <= Limits.commandBytesMax, key.readableBytes > 0 else {
            throw WireError(
                .malformed, "a key of \(key.readableBytes) bytes, \(place.length) of value at index \(place.index)")
        }
        let last = pairs.lastKey
        let ascends = key.withUnsafeReadableBytes { key in
            last?.withBytes { ByteOrder.compare($0, key) < 0 } ?? true
        }
        guard ascends else { throw WireError(.malformed, "keys that do not ascend") }
        key.withUnsafeReadableBytes { pairs.put(place, for: $0) }
    }

    public mutating func finishRestore() throws(WireError) {
        guard isRestored else { throw WireError(.truncated, "the last piece is missing") }
        isRestored = false
    }
}

extension KeyPair {
    /// The encoded length of the pair.
    fileprivate var encodedByteCount: Int { 16 + key.count }

    fileprivate func encode(into piece: inout ByteBuffer) {
        let count = encodedByteCount
        piece.writeInPlace(atMost: count) { room in
            room.storeBytes(of: place.index.rawValue.littleEndian, as: UInt64.self)
            room.storeBytes(of: place.length.littleEndian, toByteOffset: 8, as: UInt32.self)
            room.storeBytes(of: UInt32(count - 16).littleEndian, toByteOffset: 12, as: UInt32.self)
            key.withBytes { UnsafeMutableRawBufferPointer(rebasing: room[16..<count]).copyMemory(from: $0) }
            return count
        }
    }
}
