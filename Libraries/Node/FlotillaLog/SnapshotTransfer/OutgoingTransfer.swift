import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// A snapshot that is being offered or sent to another member.
package struct OutgoingTransfer {
    enum Phase {
        /// No snapshot has been chosen yet.
        case awaitingSnapshot
        /// The snapshot needs entries that are not in segments yet.
        case awaitingFlush(SnapshotFile)
        case offered(SnapshotFile)
    }

    /// The action that the sender must take in response to a request for a chunk.
    enum Response {
        /// Do not read the chunk again, because it is already being read or is in flight. A member repeats its request
        /// when delivery is slow.
        case wait
        case read
        /// Verify the snapshot file, and read the chunk. The member has restarted the transfer from the beginning,
        /// which may mean that the file is corrupted.
        case verifyAndRead
    }

    /// How long the sender waits for a request from the member before it repeats the offer.
    private static let offerTimeout = Duration.seconds(3)
    /// How long after its last request a member is assumed to be still restoring the snapshot. Restoring a large state
    /// can take minutes.
    private static let installTimeout = Duration.seconds(600)

    private var phase: Phase
    /// When the snapshot was last offered or requested.
    private var activeAt: Instant
    /// When a chunk was last requested; `nil` unless the member has accepted the snapshot.
    private var requestedAt: Instant?
    /// The number of times that the member has requested the first chunk. A member with a full disk may restart the
    /// transfer indefinitely.
    private var attempts = 0
    private var isVerified = false
    private var chunks = ChunkStream()

    init(_ phase: Phase = .awaitingSnapshot, at now: Instant) {
        self.phase = phase
        activeAt = now
    }

    package var file: SnapshotFile? {
        switch phase {
        case .awaitingSnapshot: nil
        case .awaitingFlush(let file), .offered(let file): file
        }
    }

    package var awaitsFlush: Bool { if case .awaitingFlush = phase { true } else { false } }
    package var isAccepted: Bool { requestedAt != nil }
    /// Whether the member has restarted the transfer so often that the sender no longer expects the transfer to
    /// succeed.
    package var isRepeating: Bool { attempts > 3 }
    package var acknowledgedBytes: Int { chunks.acknowledgedBytes }

    /// Returns the snapshot if the entries that it refers to, and the log after it, must be retained for the member.
    /// Nothing is retained for an offer that the member has not accepted within a second.
    func pinnedFile(at now: Instant) -> SnapshotFile? {
        isAccepted || awaitsFlush || now < activeAt + .seconds(1) ? file : nil
    }

    func isIdle(at now: Instant) -> Bool { activeAt + Self.offerTimeout <= now }

    /// Whether a transfer without recent requests may still succeed. The sender must rely on a timeout, because a
    /// member does not report that it is restoring a snapshot.
    func maySucceed(at now: Instant) -> Bool {
        (awaitsFlush || requestedAt.map { now < $0 + Self.installTimeout } ?? false) && !isRepeating
    }

    mutating func renew(at now: Instant) { activeAt = now }

    mutating func choose(_ file: SnapshotFile, needsFlush: Bool) {
        phase = needsFlush ? .awaitingFlush(file) : .offered(file)
    }

    mutating func memberDeclined() {
        requestedAt = nil
        chunks = ChunkStream()
    }

    mutating func request(
        _ position: SnapshotPosition, of file: SnapshotFile, _ pings: PingExchange, at now: Instant
    ) -> Response {
        let continues = self.file == file && isAccepted
        if !continues { self = OutgoingTransfer(at: now) }
        (phase, activeAt, requestedAt) = (.offered(file), now, now)
        guard chunks.request(position, pings) else { return .wait }
        guard position == .file(offset: 0) else { return .read }
        attempts += 1
        guard continues, !isVerified else { return .read }
        isVerified = true
        return .verifyAndRead
    }

    /// Whether a chunk that has been read is still the next chunk to send.
    func expects(_ part: SnapshotPart) -> Bool {
        file?.index == part.snapshot.index && chunks.preparing == part.position
    }

    mutating func send(_ part: SnapshotPart, _ pings: PingExchange) {
        precondition(expects(part), "a chunk is sent out of order")
        chunks.send(part, hasEntries: file?.liveCount != 0, pings)
    }

    mutating func readFailed(at position: SnapshotPosition) { chunks.readFailed(at: position) }

    /// Returns the position of a chunk to read before the member requests that chunk.
    mutating func readAhead() -> SnapshotPosition? { chunks.readAhead() }
}
