import FlotillaConsensus
import FlotillaWire

/// A snapshot that is being received, chunk by chunk, from another member or from a client.
///
/// ```text
/// awaitingChunk <--> writingChunk --> complete --> FileWork's commit --> FileWork's install
/// ```
///
/// The transfer ends when its commit succeeds. The transfer can fail in any phase.
package struct IncomingTransfer {
    /// Distinguishes the jobs of this transfer from leftover jobs of an earlier transfer, even of the same snapshot.
    typealias ID = UInt64

    enum Phase: Equatable {
        case awaitingChunk(SnapshotPosition)
        /// A chunk is being written to disk. `restarts` is `true` if another member has become the sender during the
        /// write, in which case the transfer then restarts from the first chunk.
        case writingChunk(restarts: Bool)
        /// All chunks are written.
        case complete
    }

    /// How long offers are ignored after a snapshot did not fit on the disk.
    package static let fullDiskPause = Duration.seconds(5)
    /// How long to wait for a chunk before requesting the chunk again.
    private static let chunkTimeout = Duration.seconds(1)
    /// How long to wait for a chunk before abandoning the transfer.
    private static let transferTimeout = Duration.seconds(30)

    let id: ID
    package let name: SnapshotName
    /// The member from which chunks are requested. Invariant: all chunks of a complete transfer came from one sender,
    /// because the files of two members may differ for the same snapshot.
    private(set) var sender: ServerUID
    private(set) var phase = Phase.awaitingChunk(.file(offset: 0))
    private var requestedAt: Instant
    /// When the transfer began, or when a chunk was last written.
    private(set) var progressAt: Instant
    private var earlyChunks = EarlyChunks()

    init(id: ID, name: SnapshotName, sender: ServerUID, at now: Instant) {
        self.id = id
        self.name = name
        self.sender = sender
        (requestedAt, progressAt) = (now, now)
    }

    /// The position of the chunk that can be written now; `nil` during a write and after the last chunk.
    package var awaitedChunk: SnapshotPosition? {
        if case .awaitingChunk(let position) = phase { position } else { nil }
    }

    package var isComplete: Bool { phase == .complete }

    func hasStalled(at now: Instant) -> Bool { awaitedChunk != nil && progressAt + Self.transferTimeout <= now }

    func isChunkOverdue(at now: Instant) -> Bool { awaitedChunk != nil && requestedAt + Self.chunkTimeout <= now }

    mutating func chunkRequested(at now: Instant) { requestedAt = now }

    mutating func switchSender(to member: ServerUID) {
        precondition(!isComplete, "the sender of a complete snapshot changes")
        sender = member
        earlyChunks = EarlyChunks()
        phase = awaitedChunk == nil ? .writingChunk(restarts: true) : .awaitingChunk(.file(offset: 0))
    }

    mutating func beginWriting() {
        precondition(awaitedChunk != nil, "a chunk is written in the phase \(phase)")
        phase = .writingChunk(restarts: false)
    }

    /// Records that a chunk has been written to disk, and moves the transfer to its next phase.
    ///
    /// - Parameter next: The position of the next chunk, or `nil` after the last chunk.
    mutating func endWriting(next: SnapshotPosition?, at now: Instant) {
        guard case .writingChunk(let restarts) = phase else {
            preconditionFailure("a write ends in the phase \(phase)")
        }
        phase = restarts ? .awaitingChunk(.file(offset: 0)) : next.map(Phase.awaitingChunk) ?? .complete
        progressAt = now
    }

    /// Keeps a chunk that has arrived during a write.
    mutating func buffer(_ part: SnapshotPart) { earlyChunks.add(part) }

    /// Returns the awaited chunk if that chunk arrived early.
    mutating func removeBufferedChunk() -> SnapshotPart.Content? { awaitedChunk.flatMap { earlyChunks.remove(at: $0) } }
}
