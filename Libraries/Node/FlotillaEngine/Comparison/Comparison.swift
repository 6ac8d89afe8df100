import FlotillaConsensus
import FlotillaWire

/// Holds the checksums of replies and states from a member and from the other members of its cluster, which are
/// compared to detect divergence.
struct Comparison {
    /// The running checksum of the state machine's replies in the current range of log entries.
    var replies = ReplyChecksum()
    /// The index of the entry after which the members next compare their states, as announced by the leader. Zero if no
    /// index has been announced.
    var nextState = LogIndex.zero
    /// The index of the entry after which this member last captured its state for a comparison.
    var lastState = LogIndex.zero
    /// Whether a background job is computing the checksum of the captured state.
    var isSumming = false
    /// The pending comparisons of reply ranges and states for which at least one member has sent a checksum, oldest
    /// first.
    private(set) var open: [ComparedRange] = []
    var schedule = ComparisonSchedule()

    /// The maximum number of pending comparisons, separately for replies and for states. A member that lags by more is
    /// not compared until it has caught up.
    private static let openMax = 16

    /// Returns the position in `open` of the oldest pending comparison of `subject` if `openMax` is reached, or
    /// otherwise `nil`. The caller must close that comparison before adding another.
    func oldestIfFull(of subject: MemberDigest.Subject) -> Int? {
        guard open.count(where: { $0.subject == subject }) >= Self.openMax else { return nil }
        return open.firstIndex { $0.subject == subject }
    }

    /// Records a member's checksum in the matching pending comparison, and creates the comparison if necessary.
    ///
    /// - Returns: the comparison's position in `open`, or `nil` if the checksum is not comparable with the other
    ///   members' checksums.
    mutating func note(_ digest: MemberDigest, of member: ServerUID, at now: Instant) -> Int? {
        let known = open.firstIndex {
            $0.subject == digest.subject && $0.first == digest.first && $0.last == digest.last
        }
        if known == nil { open.append(ComparedRange(digest, since: now)) }
        let position = known ?? open.count - 1
        return open[position].note(digest, of: member) ? position : nil
    }

    /// Names the entry of a time-based comparison, at which the state may already have been compared.
    mutating func name(_ entry: LogIndex) {
        nextState = entry
        if lastState == entry { lastState = .zero }
    }

    mutating func close(_ position: Int) { open.remove(at: position) }

    /// Excludes the checksums of `members` from a pending comparison. Used for removed members, and for diverging
    /// members so that they are reported only once.
    mutating func settle(_ members: [ServerUID], in position: Int) { open[position].settle(members) }
}

/// A detected divergence between the members of a cluster.
struct FoundDifference {
    var difference: MemberDifference
    /// The members in the groups of `difference`.
    var groups: [[ServerUID]]
    /// When a divergence in this cluster was last logged.
    var toldAt: Instant

    /// Returns whether a comparison in which all results agree shows that the members no longer differ.
    func isSettled(by range: ComparedRange) -> Bool {
        range.last >= difference.last && (range.subject == .state || !difference.isOfState)
            && groups.joined().allSatisfy { member in range.results.contains { $0.member == member } }
    }
}

/// A running checksum of a state machine's replies to consecutive entries.
struct ReplyChecksum {
    /// The index of the first entry that the checksum covers.
    private(set) var first = LogIndex.zero
    /// The index of the entry that would continue the checksum, or zero once the range is complete.
    private var next = LogIndex.zero
    private(set) var checksum: UInt32 = 0
    /// The state machine version that was in effect before the first entry.
    private(set) var version: MachineVersion = 0

    /// Called before applying entries from `index`. Starts a new checksum unless the entries directly continue the
    /// current range, which they do not after a snapshot was installed, for example.
    mutating func begin(at index: LogIndex, _ version: MachineVersion) {
        guard index != next || next == .zero else { return }
        self = ReplyChecksum(first: index, next: index, checksum: 0, version: version)
    }

    /// Stores the updated checksum after the entries through `index` were applied.
    mutating func add(through index: LogIndex, checksum: UInt32) {
        next = index.next
        self.checksum = checksum
    }

    /// Returns whether the checksum covers the entries through `index` and its range is not complete yet.
    func isOpen(after index: LogIndex) -> Bool { next == index.next }

    /// Marks the range as complete, so that the next entry starts a new checksum.
    mutating func end() { next = .zero }
}

/// One pending comparison: the members' checksums of the replies to a range of entries, or of the state after an entry.
struct ComparedRange {
    let subject: MemberDigest.Subject
    let first: LogIndex
    let last: LogIndex
    let term: Term
    private let version: MachineVersion
    /// When the first checksum for this comparison arrived.
    let since: Instant
    private(set) var results: [(member: ServerUID, checksum: UInt32)] = []
    /// The members whose checksums were excluded from `results`, because they were removed or already reported as
    /// diverging.
    private var found: [ServerUID] = []

    init(_ digest: MemberDigest, since: Instant) {
        (subject, first, last) = (digest.subject, digest.first, digest.last)
        (term, version) = (digest.term, digest.version)
        self.since = since
    }

    /// Records a member's checksum, unless the member has already sent one.
    ///
    /// - Returns: `false` if the checksum is not comparable, because its term or state machine version differs.
    fileprivate mutating func note(_ digest: MemberDigest, of member: ServerUID) -> Bool {
        guard digest.term == term, digest.version == version else { return false }
        if !has(member) { results.append((member, digest.checksum)) }
        return true
    }

    fileprivate mutating func settle(_ members: [ServerUID]) {
        results.removeAll { members.contains($0.member) }
        found += members
    }

    /// Whether a member has sent its checksum.
    func has(_ member: ServerUID) -> Bool { found.contains(member) || results.contains { $0.member == member } }

    /// Groups the members by checksum. The group with a majority of `voters` comes first, or else the group of `leader`.
    func judge(
        voters: some Collection<ServerUID>, leader: ServerUID?
    ) -> (groups: [[ServerUID]], verdict: MemberDifference.Verdict) {
        var groups: [(checksum: UInt32, members: [ServerUID])] = []
        for result in results {
            let position = groups.firstIndex { $0.checksum == result.checksum } ?? groups.count
            if position == groups.count { groups.append((result.checksum, [])) }
            groups[position].members.reserveCapacity(results.count)
            groups[position].members.append(result.member)
        }
        let majority = groups.firstIndex { 2 * $0.members.count(where: voters.contains) > voters.count }
        let leading = groups.firstIndex { $0.members.contains { $0 == leader } }
        if let first = majority ?? leading { groups.swapAt(0, first) }
        let verdict: MemberDifference.Verdict =
            majority != nil ? .majority : leading != nil && voters.allSatisfy(has) ? .leader : .undecided
        return (groups.map(\.members), verdict)
    }
}
