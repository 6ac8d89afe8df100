import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// The repair of a server's segments with entries from other members.
///
/// ```text
/// examining --> fetching --> writing
/// ```
struct Repair {
    enum Subject {
        /// A segment with damaged entries. If `isForGap` is set, the segment is intact, but its range includes entries
        /// that were missing when the segment was written.
        case segment(RepairOrder, isForGap: Bool)
        /// Entries that the snapshot needs and whose segments are gone.
        case gaps(GapsOrder)
    }

    enum Phase {
        /// A job determines which entries are missing.
        case examining
        /// Other members are asked for the entries. That may take any time, so other jobs may write segments.
        case fetching
        /// A job writes the new segments.
        case writing
    }

    /// How long to wait for a reply before asking another member.
    private static let replyTimeout = Duration.seconds(1)

    let subject: Subject
    private(set) var phase = Phase.examining
    /// The indexes of the missing entries, in ascending order.
    private(set) var missing: [LogIndex] = []
    /// Invariant: `entries` contains the first `fetchedCount` entries of `missing`.
    private(set) var fetchedCount = 0
    private(set) var entries = ByteBuffer()
    /// Missing entries that no other member had. The remaining entries are fetched without them.
    private var postponed: [LogIndex] = []
    private(set) var askedMember: ServerUID?
    private var askedAt: Instant
    /// The members that lack the next entry.
    private(set) var lackingMembers: Set<ServerUID> = []
    /// Since when all members have lacked the next entry, and the server's commit index at that time.
    private(set) var unavailable: (since: Instant, committed: LogIndex)?

    init(_ subject: Subject, at now: Instant) {
        self.subject = subject
        askedAt = now
    }

    /// The entries that have not been received yet.
    var outstanding: ArraySlice<LogIndex> { missing[fetchedCount...] }

    var isReadyToWrite: Bool { phase == .fetching && outstanding.isEmpty }

    /// The segment that is being repaired; `nil` for entries whose segments are gone.
    var target: RepairTarget? {
        guard case .segment(let order, let isForGap) = subject else { return nil }
        return RepairTarget(segment: order.slice.segment.number, isForGap: isForGap)
    }

    /// The snapshot that determines which entries are needed. Its file must stay until the repair ends.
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

    /// Adds the next entries, which the caller has verified.
    mutating func add(_ bytes: ByteBuffer, count: Int) {
        precondition(count > 0 && count <= outstanding.count, "\(count) of \(outstanding.count) entries were received")
        fetchedCount += count
        entries.writeImmutableBuffer(bytes)
        unavailable = nil
        forgetReplies()
    }

    mutating func markLacking(_ member: ServerUID) { lackingMembers.insert(member) }

    /// Whether the repair is useful without the next entry. The other members may have overwritten that entry's value
    /// since this server's snapshot, and then no query needs the entry.
    var canPostponeNext: Bool { target == nil && missing.count > 1 }

    mutating func postponeNext() {
        precondition(canPostponeNext, "the repair cannot continue without its next entry")
        postponed.append(missing.remove(at: fetchedCount))
        forgetReplies()
    }

    /// Called when all reachable members lack the next entry and other members are down. The next check asks the
    /// reachable members again. The postponed entries take turns with the next entry.
    mutating func askAgainLater() {
        lackingMembers = []
        guard let next = outstanding.first, !postponed.isEmpty else { return }
        postponed.append(next)
        missing[fetchedCount] = postponed.removeFirst()
    }

    /// Called when all members lack the next entry. The next check asks all members again.
    mutating func markUnavailable(at now: Instant, committed: LogIndex) {
        unavailable = unavailable ?? (now, committed)
        // Entries are written in ascending order, so a postponed entry cannot follow a fetched entry.
        if fetchedCount == 0 { (missing, postponed) = ((postponed + missing).sorted(), []) }
        askedAt = now
        forgetReplies()
    }

    private mutating func forgetReplies() { (lackingMembers, askedMember) = ([], nil) }
}
