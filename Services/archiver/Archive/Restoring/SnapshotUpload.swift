import FlotillaStorage
import FlotillaWire
import NIOCore

/// Converts an archived snapshot into the snapshot stream for the first member of a new cluster. The state, sessions
/// and entries are unchanged, but the cluster ID and the configuration are replaced.
struct SnapshotUpload {
    /// The part of the snapshot stream that is sent in one request.
    struct Part {
        var position: SnapshotPosition
        var content: SnapshotPart.Content
        /// The position that the member should request next; `nil` if this is the last part.
        var next: SnapshotPosition?
    }

    /// Whether the member has confirmed that it has received the whole snapshot.
    var isTaken = false

    private var encoder: SnapshotEncoder
    private var length: UInt64?
    private var bytes = ByteBuffer()
    private var offset: UInt64 = 0
    private var hasEnded = false
    private var liveCount: UInt64 = 0
    private var lastEntry = LogIndex.zero

    /// Starts a stream with the metadata of the new cluster.
    ///
    /// - Parameters:
    ///   - metadata: the archived snapshot's metadata.
    ///   - member: the only member of the new cluster, as a non-voter.
    init(_ metadata: SnapshotMetadata, of cluster: ClusterID, on member: Member) {
        var own = metadata
        own.cluster = cluster
        own.configuration = ClusterConfiguration(members: [member])
        own.configurationIndex = .zero
        encoder = SnapshotEncoder(own, salt: .random(in: .min ... .max))
        bytes = encoder.start
    }

    /// Re-encodes the next decoded blocks of the archived snapshot file, and appends them to the stream.
    ///
    /// - Parameter check: the verifier that decoded the blocks, which provides the file's length excluding the
    ///   metadata.
    mutating func append(_ pieces: [SnapshotPiece], check: SnapshotVerifier) throws {
        for piece in pieces { bytes.writeImmutableBuffer(try encoder.block(piece)) }
        length = UInt64(encoder.start.readableBytes) + check.bytesAfterMetadata
        guard check.isFileWhole, !hasEnded else { return }
        bytes.writeImmutableBuffer(encoder.end())
        hasEnded = true
        liveCount = check.liveCount
    }

    /// Returns the next `count` bytes of the file, or its last bytes; `nil` if not enough are buffered yet.
    mutating func part(of count: Int) -> Part? {
        guard let length, bytes.readableBytes >= count || (hasEnded && bytes.readableBytes > 0),
            let slice = bytes.readSlice(length: min(count, bytes.readableBytes))
        else { return nil }
        bytes.discardReadBytes()
        let position = SnapshotPosition.file(offset: offset)
        offset += UInt64(slice.readableBytes)
        var next: SnapshotPosition? = .file(offset: offset)
        if hasEnded, bytes.readableBytes == 0 { next = liveCount == 0 ? nil : .entries(after: .zero) }
        return Part(position: position, content: .file(bytes: slice, length: length), next: next)
    }

    /// Wraps encoded log entries, which the caller has verified, as the next part of the stream.
    mutating func entries(_ entries: ByteBuffer, more: Bool) throws -> Part {
        let position = SnapshotPosition.entries(after: lastEntry)
        var rest = entries
        while let (header, _) = try EntryReading.next(&rest, "entries of a snapshot") { lastEntry = header.index }
        return Part(
            position: position, content: .entries(entries, more: more), next: more ? .entries(after: lastEntry) : nil)
    }
}
