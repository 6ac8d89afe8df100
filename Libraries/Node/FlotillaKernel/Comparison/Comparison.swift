import FlotillaConsensus
import FlotillaWire

/// The checksums of a server and of the other members of its cluster, until they are compared.
struct Comparison {
    /// The checksum of the machine's replies in the current range.
    var replies = ReplyChecksum()
    /// The entry after which the members compare their states next, as the leader has said; zero while there is none.
    var nextState = LogIndex.zero
    /// The entry after which this member last froze its state to compare it.
    var lastState = LogIndex.zero
    /// Whether a background job has that state.
    var isSumming = false
    /// The ranges and states that some member has sent a checksum of; the oldest first.
    private(set) var open: [ComparedRange] = []
    var schedule = ComparisonSchedule()

    /// The most open ranges, and also the most open states. A member that lags further behind is compared again once it
    /// has caught up.
    private static let openMax = 16

    /// The position of the oldest open range or state if there is no room for another one, so that it must be closed
    /// first.
    func oldestIfFull(of subject: MemberDigest.Subject) -> Int? {
        guard open.count(where: { $0.subject == subject }) >= Self.openMax else { return nil }
        return open.firstIndex { $0.subject == subject }
    }

    /// Adds a member's checksum.
    ///
    /// - Returns: the position in `open`; `nil` if the checksum is not comparable with the other members'.
    mutating func note(_ digest: MemberDigest, of member: ServerUID, at now: Instant) -> Int? {
        let known = open.firstIndex {
            $0.subject == digest.subject && $0.first == digest.first && $0.last == digest.last
        }
        if known == nil { open.append(ComparedRange(digest, since: now)) }
        let position = known ?? open.count - 1
        return open[position].note(digest, of: member) ? position : nil
    }

    mutating func close(_ position: Int) { open.remove(at: position) }

    /// Takes out the checksums of members that were removed, or that differ from a majority and are reported once.
    mutating func settle(_ members: [ServerUID], in position: Int) { open[position].settle(members) }
}

/// A difference that was found, and the members that differ.
struct FoundDifference {
    var difference: MemberDifference
    /// The members that are not in the first group.
    var others: [ServerUID]
    /// When a difference of this cluster was last logged.
    var toldAt: Instant
}

/// The checksum of a machine's replies to consecutive entries.
struct ReplyChecksum {
    /// The first of these entries.
    private(set) var first = LogIndex.zero
    /// The entry that must follow; zero after the end of a range.
    private var next = LogIndex.zero
    private(set) var checksum: UInt32 = 0
    /// The version of the machine before the first entry.
    private(set) var version: MachineVersion = 0

    /// Called before entries are applied. If they don't follow the ones before, as after a snapshot, a new checksum
    /// begins.
    mutating func begin(at index: LogIndex, _ version: MachineVersion) {
        guard index != next || next == .zero else { return }
        self = ReplyChecksum(first: index, next: index, checksum: 0, version: version)
    }

    /// Called after entries were applied.
    mutating func add(through index: LogIndex, checksum: UInt32) {
        next = index.next
        self.checksum = checksum
    }

    /// Whether it ends with an entry inside a range.
    func isOpen(after index: LogIndex) -> Bool { next == index.next }

    /// Called at the end of a range.
    mutating func end() { next = .zero }
}

/// A range of the log, or the state after an entry, with the checksums that members have sent of it.
struct ComparedRange {
    let subject: MemberDigest.Subject
    let first: LogIndex
    let last: LogIndex
    private let term: Term
    private let version: MachineVersion
    /// When the first checksum came.
    let since: Instant
    private(set) var results: [(member: ServerUID, checksum: UInt32)] = []
    /// The members whose checksums were taken out.
    private var found: [ServerUID] = []

    init(_ digest: MemberDigest, since: Instant) {
        (subject, first, last) = (digest.subject, digest.first, digest.last)
        (term, version) = (digest.term, digest.version)
        self.since = since
    }

    /// - Returns: `false` if the checksum is of other entries, or of another version of the machine.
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

    /// Whether the checksums differ.
    var isDisputed: Bool { results.contains { $0.checksum != results[0].checksum } }

    /// The members grouped by their checksums. If a majority of all voters is in one group, it comes first.
    func groups(voters: [ServerUID]) -> (members: [[ServerUID]], hasMajority: Bool) {
        var groups: [(checksum: UInt32, members: [ServerUID])] = []
        for result in results {
            if let position = groups.firstIndex(where: { $0.checksum == result.checksum }) {
                groups[position].members.append(result.member)
            } else {
                groups.append((result.checksum, [result.member]))
            }
        }
        let majority = groups.firstIndex { 2 * $0.members.count(where: voters.contains) > voters.count }
        if let majority { groups.swapAt(0, majority) }
        return (groups.map(\.members), majority != nil)
    }
}
