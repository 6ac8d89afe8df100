import FlotillaWire
import NIOCore

/// Decodes a snapshot from a stream of bytes, and returns only data with a valid checksum. It keeps at most one block
/// in memory.
package struct SnapshotDecoder: Sendable {
    /// The result of one step.
    package enum Step: Sendable {
        /// More bytes are needed.
        case needsBytes
        /// The verified contents of one block of the snapshot.
        case piece(SnapshotPiece)
        /// The decoder has reached the end, and the snapshot was complete and valid.
        case end
    }

    /// The metadata; `nil` until it was decoded.
    package private(set) var metadata: SnapshotMetadata?
    /// A summary of the live indexes decoded so far. Live indexes identify the log entries that the state machine still
    /// needs.
    package private(set) var live = IndexSequence()
    /// The file offset of the first block, which follows the header and the metadata.
    package private(set) var blocksStart: UInt64 = 0

    private enum Stage {
        case header
        case metadata(SnapshotHeader)
        case blocks
        case ended
    }

    private let length: UInt64
    private var stage = Stage.header
    private var unread = ByteBuffer()
    /// The offset of the unread bytes in the file.
    private var offset: UInt64 = 0
    private var seed: UInt32 = 0
    private var kind = SnapshotBlockKind.live
    private var tally = SnapshotTally()

    /// - Parameter length: the length of the whole snapshot file, as declared by the sender.
    package init(length: UInt64) { self.length = length }

    /// Adds the next bytes.
    package mutating func append(_ bytes: ByteBuffer) {
        unread.discardReadBytes()
        unread.writeImmutableBuffer(bytes)
    }

    /// Decodes the next block, if all of its bytes have arrived.
    ///
    /// - Throws: `corrupt` with the offset and the reason, or `version` for an unsupported format. The decoder can't be
    ///   used after an error.
    package mutating func next() throws(StorageError) -> Step {
        switch stage {
        case .header: return try decodeHeader()
        case .metadata(let header): return try decodeMetadata(header)
        case .blocks: return try decodeBlock()
        case .ended: return .end
        }
    }

    private func corrupted(_ reason: String) -> StorageError {
        StorageError(.corrupt, "the snapshot is corrupted at offset \(offset): \(reason)")
    }

    private mutating func readBytes(_ count: Int) -> ByteBuffer? {
        guard let bytes = unread.readSlice(length: count) else { return nil }
        offset += UInt64(count)
        return bytes
    }

    private mutating func decodeHeader() throws(StorageError) -> Step {
        guard length >= SnapshotFormat.fileBytesMin, length <= SnapshotFormat.fileBytesMax else {
            throw corrupted("invalid snapshot size of \(length) bytes")
        }
        guard unread.readableBytes >= SnapshotHeader.byteCount else { return .needsBytes }
        guard let (header, seed) = unread.withUnsafeReadableBytes({ SnapshotHeader.load(from: $0) }) else {
            throw corrupted("its magic or the header's checksum is wrong")
        }
        guard header.major == SnapshotFormat.major else {
            throw StorageError(
                .version, "a snapshot of format \(header.major), this program reads \(SnapshotFormat.major) only")
        }
        guard header.metadataLength <= SnapshotFormat.metadataBytesMax,
            UInt64(header.metadataLength) <= length - SnapshotFormat.fileBytesMin
        else { throw corrupted("metadata of \(header.metadataLength) bytes does not fit") }
        _ = readBytes(SnapshotHeader.byteCount)
        self.seed = seed
        stage = .metadata(header)
        return try next()
    }

    private mutating func decodeMetadata(_ header: SnapshotHeader) throws(StorageError) -> Step {
        guard unread.readableBytes >= Int(header.metadataLength) else { return .needsBytes }
        let start = offset
        guard let encoded = readBytes(Int(header.metadataLength)),
            encoded.withUnsafeReadableBytes({ Checksum.crc32c($0) }) == header.metadataChecksum
        else {
            offset = start
            throw corrupted("the checksum of its metadata does not match")
        }
        var reader = WireReader(encoded)
        do { metadata = try SnapshotMetadata(from: &reader) } catch {
            throw corrupted("its metadata: \(error.message)")
        }
        blocksStart = offset
        stage = .blocks
        return try next()
    }

    private mutating func decodeBlock() throws(StorageError) -> Step {
        guard offset < length else { throw corrupted("its end block is missing, or is followed by more data") }
        guard let head = unread.getSlice(at: unread.readerIndex, length: SnapshotBlock.byteCount) else {
            return .needsBytes
        }
        guard let (block, checksum) = SnapshotBlock.load(from: head, seed: seed, offset: offset) else {
            throw corrupted("the checksum of a block's head does not match")
        }
        guard let kind = SnapshotBlockKind(rawValue: block.kind) else {
            throw StorageError(
                .version, "a snapshot with a block of kind \(block.kind), which this program does not know")
        }
        guard kind.rawValue >= self.kind.rawValue else {
            throw corrupted("a block of kind \(kind) after one of kind \(self.kind)")
        }
        let span = SnapshotBlock.byteCount + Int(block.length)
        guard Int(block.length) <= SnapshotFormat.pieceBytesMax, UInt64(span) <= length - offset else {
            throw corrupted("a block of \(block.length) bytes does not fit")
        }
        guard unread.readableBytes >= span else { return .needsBytes }
        if kind == .end { return try decodeEnd() }
        guard
            let payload = unread.getSlice(at: unread.readerIndex + SnapshotBlock.byteCount, length: Int(block.length)),
            block.matches(payload)
        else { throw corrupted("the checksum of a block's payload does not match") }
        let piece = try piece(kind, payload)
        _ = readBytes(span)
        self.kind = kind
        tally.add(kind, checksum: checksum)
        return .piece(piece)
    }

    private mutating func piece(
        _ kind: SnapshotBlockKind, _ payload: ByteBuffer
    ) throws(StorageError) -> SnapshotPiece {
        switch kind {
        case .state: return .state(payload)
        case .session: return .session(payload)
        case .live:
            var indexes = LiveIndexes()
            do { try indexes.append(encoded: payload) } catch { throw corrupted(error.message) }
            guard let first = indexes.ascending.first, first > live.last, let last = indexes.last,
                last <= metadata?.index ?? .zero
            else { throw corrupted("live indexes that do not ascend, or that are above the snapshot") }
            for index in indexes.ascending { live.append(index) }
            tally.liveIndexes += UInt64(indexes.count)
            return .live(payload)
        case .end: throw corrupted("an end block before the end")
        }
    }

    private mutating func decodeEnd() throws(StorageError) -> Step {
        guard UInt64(SnapshotEnd.byteCount) == length - offset,
            let bytes = unread.getSlice(at: unread.readerIndex, length: SnapshotEnd.byteCount),
            let end = SnapshotEnd.load(from: bytes, seed: seed, offset: offset), end.length == length,
            end.tally == tally
        else { throw corrupted("its end block is invalid, or does not match the blocks received") }
        _ = readBytes(SnapshotEnd.byteCount)
        guard unread.readableBytes == 0 else { throw corrupted("more data follows its end block") }
        stage = .ended
        return .end
    }
}

/// A summary of a sequence of ascending log indexes. Stores only the count, the last index, and a hash with which two
/// sequences can be compared.
package struct IndexSequence: Sendable, Equatable {
    /// The number of indexes.
    package private(set) var count: UInt64 = 0
    /// The last index.
    package private(set) var last = LogIndex.zero
    private var digest: UInt64 = 0

    package init() {}

    /// Adds an index, which must be higher than `last`.
    package mutating func append(_ index: LogIndex) {
        count += 1
        last = index
        digest = (digest ^ index.rawValue) &* 0x9e37_79b9_7f4a_7c15
        digest ^= digest >> 29
    }
}
