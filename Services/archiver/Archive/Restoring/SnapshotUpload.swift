import FlotillaStorage
import FlotillaWire
import NIOCore

/// Turns an archived snapshot into the snapshot stream for the first server of a new cluster. The state, sessions and
/// entries stay the same. The identity and the only member are those of the new cluster.
struct SnapshotUpload {
    /// A part of the stream.
    struct Part {
        var position: SnapshotPosition
        var content: SnapshotPart.Content
        /// What the server will ask for next; `nil` when it has everything.
        var next: SnapshotPosition?
    }

    /// Whether the server has said that it has everything.
    var isTaken = false

    private var encoder: SnapshotEncoder
    private var length: UInt64?
    private var bytes = ByteBuffer()
    private var offset: UInt64 = 0
    private var hasEnded = false
    private var liveCount: UInt64 = 0
    private var lastEntry = LogIndex.zero

    /// - Parameters:
    ///   - metadata: the archived snapshot's metadata.
    ///   - member: the only member of the new cluster, without a vote.
    init(_ metadata: SnapshotMetadata, of cluster: ClusterID, on member: Member) {
        var own = metadata
        own.cluster = cluster
        own.configuration = ClusterConfiguration(members: [member])
        own.configurationIndex = .zero
        encoder = SnapshotEncoder(own, salt: .random(in: .min ... .max))
        bytes = encoder.start
    }

    /// Appends the next pieces of the archived snapshot's file.
    ///
    /// - Parameter check: the verifier that produced the pieces. It knows the file's length without the metadata.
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

    /// Returns a part with entries that the caller has verified.
    mutating func entries(_ entries: ByteBuffer, more: Bool) throws -> Part {
        let position = SnapshotPosition.entries(after: lastEntry)
        var rest = entries
        while let (header, _) = try EntryReading.next(&rest, "entries of a snapshot") { lastEntry = header.index }
        return Part(
            position: position, content: .entries(entries, more: more), next: more ? .entries(after: lastEntry) : nil)
    }
}
