import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// The state of a repair, which rebuilds a member's corrupted or missing segments with entries fetched from other
/// members.
///
/// ```text
/// examining --> fetching --> writing
/// ```
struct Repair {
    enum Subject {
        /// A segment with corrupted entries. If `isForGap` is set, the segment is intact instead, but its index range
        /// includes entries that were missing when the segment was written.
        case segment(RepairOrder, isForGap: Bool)
        /// Entries that the snapshot refers to but that no segment contains.
        case gaps(GapsOrder)
    }

    enum Phase {
        /// A job determines which entries are missing.
        case examining
        /// The missing entries are being requested from other members. This phase can last indefinitely, so other jobs
        /// may write segments in the meantime.
        case fetching
        /// A job writes the new segments.
        case writing
    }

    /// The fetched entries. Copies of a repair share this object, because a change of `ServerLog.repair` copies the
    /// repair, and each reply would otherwise copy all earlier entries.
    private final class Fetched { var entries = ByteBuffer() }

    /// How long to wait for a reply before asking another member.
    private static let replyTimeout = Duration.seconds(1)
    /// The size at which a repair of gaps writes what it has fetched. A later read starts a repair for the rest. The
    /// repair of a segment is limited by the segment's size.
    static let gapBytesMax = 32 << 20

    let subject: Subject
    private(set) var phase = Phase.examining
    /// The indexes of the missing entries, in ascending order.
    private(set) var missing: [LogIndex] = []
    /// The number of entries received so far. Invariant: `entries` contains the first `fetchedCount` entries of
    /// `missing`.
    private(set) var fetchedCount = 0
    private let fetched = Fetched()
    /// Whether the repair waits for an entry that no reachable member has.
    private(set) var isBlocked = false
    /// Missing entries that have been skipped because no reachable member had them, so that the remaining entries can
    /// be fetched.
    private var postponed: [LogIndex] = []
    private(set) var askedMember: ServerUID?
    private var askedAt: Instant
    /// The members that have replied that they lack the next missing entry.
    private(set) var lackingMembers: Set<ServerUID> = []
    /// The time at which all members were first found to lack the next missing entry, and the local commit index at
    /// that time.
    private(set) var unavailable: (since: Instant, committed: LogIndex)?

    init(_ subject: Subject, at now: Instant) {
        self.subject = subject
        askedAt = now
    }

    /// The entries that have not been received yet.
    var outstanding: ArraySlice<LogIndex> { missing[fetchedCount...] }

    var entries: ByteBuffer { fetched.entries }
    var fetchedBytes: Int { entries.readableBytes }

    var isReadyToWrite: Bool { phase == .fetching && outstanding.isEmpty }

    /// The segment that is being repaired, or `nil` if the repair fetches entries that no segment contains.
    var target: RepairTarget? {
        guard case .segment(let order, let isForGap) = subject else { return nil }
        return RepairTarget(segment: order.slice.segment.number, isForGap: isForGap)
    }

    /// The snapshot that determines which entries are needed. Its file must not be deleted until the repair ends.
    var snapshot: SnapshotFile? {
        switch subject {
        case .segment(let order, _): order.snapshot
        case .gaps(let order): order.snapshot
        }
    }

    func isReplyOverdue(at now: Instant) -> Bool { askedAt + Self.replyTimeout <= now }

    // MARK: Phases

    mutating func beginFetching(_ indexes: [LogIndex]) {
        precondition(phase == .examining, "an examination ends in the phase \(phase)")
        phase = .fetching
        missing = indexes
    }

    mutating func beginWriting() {
        precondition(isReadyToWrite, "a repair is written in the phase \(phase), without \(outstanding.count) entries")
        phase = .writing
    }

    // MARK: Fetching

    mutating func ask(_ member: ServerUID, at now: Instant) {
        precondition(phase == .fetching, "a member is asked in the phase \(phase)")
        (askedMember, askedAt) = (member, now)
    }

    mutating func restartTimeout(at now: Instant) { askedAt = now }

    mutating func markBlocked() { isBlocked = true }

    /// Adds the next entries, which the caller has verified.
    mutating func add(_ bytes: ByteBuffer, count: Int) {
        precondition(count > 0 && count <= outstanding.count, "\(count) of \(outstanding.count) entries were received")
        fetchedCount += count
        fetched.entries.writeImmutableBuffer(bytes)
        if target == nil, fetchedBytes >= Self.gapBytesMax { missing.removeLast(outstanding.count) }
        (unavailable, isBlocked) = (nil, false)
        forgetReplies()
    }

    mutating func markLacking(_ member: ServerUID) { lackingMembers.insert(member) }

    /// Whether the next missing entry may be skipped, so that the other entries can be fetched first. The entry's value
    /// may have been overwritten since this member's snapshot, in which case no query needs the entry.
    var canPostponeNext: Bool { target == nil && missing.count > 1 }

    mutating func postponeNext() {
        precondition(canPostponeNext, "the repair cannot continue without its next entry")
        postponed.append(missing.remove(at: fetchedCount))
        forgetReplies()
    }

    /// Prepares to ask the reachable members again at the next check, and swaps the next missing entry with the oldest
    /// skipped entry so that each is retried in rotation. Called when all reachable members lack the next entry and
    /// other members are down.
    mutating func askAgainLater() {
        lackingMembers = []
        guard let next = outstanding.first, !postponed.isEmpty else { return }
        postponed.append(next)
        missing[fetchedCount] = postponed.removeFirst()
    }

    /// Records that all members lack the next missing entry. All members are asked again at the next check.
    mutating func markUnavailable(at now: Instant, committed: LogIndex) {
        unavailable = unavailable ?? (now, committed)
        // Retry the skipped entries only if no entry has been fetched yet, because entries must be written in ascending
        // order.
        if fetchedCount == 0 { (missing, postponed) = ((postponed + missing).sorted(), []) }
        askedAt = now
        forgetReplies()
    }

    private mutating func forgetReplies() { (lackingMembers, askedMember) = ([], nil) }
}
