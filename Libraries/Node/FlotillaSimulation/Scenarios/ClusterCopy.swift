import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A snapshot that is downloaded from a node in chunks, and then uploaded to the first member of another cluster.
struct ClusterCopy {
    /// The name of the snapshot. `metadata` is set once the whole snapshot file has been read.
    private(set) var name = SnapshotName(index: .zero, term: .zero)
    private(set) var metadata: SnapshotMetadata?
    private(set) var machineConfiguration = ByteBuffer()
    private var file = ByteBuffer()
    private var liveCount: UInt64 = 0
    private var entries: [(index: LogIndex, bytes: ByteBuffer)] = []
    /// The snapshot file, rewritten for the new cluster's member.
    private var upload = ByteBuffer()

    /// The position of the next chunk to download, or `nil` once the whole snapshot has been read.
    var next: SnapshotPosition? {
        guard metadata != nil else { return .file(offset: UInt64(file.readableBytes)) }
        return UInt64(entries.count) < liveCount ? .entries(after: entries.last?.index ?? .zero) : nil
    }

    /// Adds the chunk that was requested at the position `next`.
    ///
    /// - Returns: `false` if the node has deleted the snapshot in the meantime.
    mutating func append(_ part: SnapshotRead) throws(StorageError) -> Bool {
        switch part.content {
        case .gone: return false
        case .file(let bytes, let length):
            name = part.name
            if file.readableBytes == 0 { machineConfiguration = part.machineConfiguration }
            file.writeImmutableBuffer(bytes)
            if UInt64(file.readableBytes) >= length { try read() }
        case .entries(let bytes, _):
            var rest = bytes
            while let length: UInt32 = rest.getInteger(at: rest.readerIndex + 4, endianness: .little),
                let index: UInt64 = rest.getInteger(at: rest.readerIndex + 8, endianness: .little),
                let entry = rest.readSlice(length: EntryHeader.byteCount + Int(length))
            {
                entries.append((LogIndex(index), entry))
            }
        }
        return true
    }

    private var pieces: [SnapshotPiece] = []

    private mutating func read() throws(StorageError) {
        var decoder = SnapshotDecoder(length: UInt64(file.readableBytes))
        decoder.append(file)
        while case .piece(let piece) = try decoder.next() { pieces.append(piece) }
        metadata = decoder.metadata
        liveCount = decoder.live.count
    }

    /// Rewrites the snapshot for another cluster that has `member` as its only member.
    mutating func prepare(for cluster: ClusterID, on member: Member, salt: UInt64) throws(StorageError) {
        guard var own = metadata else { return }
        own.cluster = cluster
        own.configuration = ClusterConfiguration(members: [member])
        own.configurationIndex = .zero
        var encoder = SnapshotEncoder(own, salt: salt)
        upload = encoder.start
        for piece in pieces { upload.writeImmutableBuffer(try encoder.block(piece)) }
        upload.writeImmutableBuffer(encoder.end())
    }

    /// Returns the chunk to upload at a position: up to `bytes` bytes of the snapshot file, or one log entry.
    func part(at position: SnapshotPosition, bytes: Int) -> SnapshotPart.Content {
        switch position {
        case .file(let offset):
            let start = min(Int(offset), upload.readableBytes)
            let length = min(bytes, upload.readableBytes - start)
            let slice = upload.getSlice(at: upload.readerIndex + start, length: length) ?? ByteBuffer()
            return .file(bytes: slice, length: UInt64(upload.readableBytes))
        case .entries(let index):
            let rest = entries.filter { $0.index > index }
            return .entries(rest.first?.bytes ?? ByteBuffer(), more: rest.count > 1)
        }
    }

    /// Returns a no-op entry that follows the snapshot.
    var noop: ByteBuffer {
        guard let metadata else { return ByteBuffer() }
        var (noop, version) = (ByteBuffer(), ByteBuffer())
        version.writeInteger(metadata.machineVersion.rawValue, endianness: .little)
        noop.writeEntry(.noop, version, at: metadata.index.next, metadata.term, time: metadata.time)
        return noop
    }
}
