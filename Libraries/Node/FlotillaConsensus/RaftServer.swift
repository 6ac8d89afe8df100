// FlotillaConsensus implements Raft for one member of one cluster, without any I/O.
//
// `RaftServer` is a value type. The caller passes it inputs (`Event`) and performs the operations that it requests
// (`Action`). It has no thread, reads no clock and never sees the contents of an entry. It knows only the terms of the
// log (`LogTerms`) and, in `flush`, the sizes of the entries (`LogExtents`). The caller owns the log, the disk, the
// network, the snapshots and the state machine.
//
// The main loop:
//
//     while true {
//         for event in drainEvents() {                    // messages, durable writes, lost connections, `.tick`
//             server.step(event, now: now, actions: &actions)
//             carryOut(&actions)
//         }
//         server.flush(log: log, now: now, actions: &actions)
//         carryOut(&actions)
//         apply(through: server.commitIndex)
//         sleep(until: server.deadline)
//     }
//
// The caller must:
//
// - Pass events in the order in which they occurred, with a time that never decreases.
// - Perform actions in order. The actions of an `appendEntries` event must be performed before the next event, because
//   `accept` refers to the entries of that event.
// - Write a member's terms, votes, entries and truncations to disk in the same order, and report completed writes with
//   `hardStateDurable` and `entriesDurable`. Messages can be sent without waiting for the disk, because `RaftServer`
//   itself delays any message that depends on a write.
// - Append proposed entries to the log before the next `flush`, in which a leader sends them.
// - Report with `peerUp`, `peerDown` and `peerState` which members are reachable and which leader each follows. There
//   are no per-cluster heartbeats. Nodes monitor each other on behalf of all their clusters, so an idle cluster sends
//   no messages.
//
// The files by topic (`+` stands for `RaftServer+`):
//
//     terms, votes, leaders      +Roles, +Timers, +Election (pre-vote, vote), +Voting (the voters' side)
//     log replication            +LeaderReplication, Progress, +FollowerReplication, LogTerms, DurableLog, +Commit
//     reachability, check-quorum +PeerLiveness
//     linearizable reads         +ReadIndex, ReadRounds
//     leadership transfer        +LeadershipTransfer
//     members, learners          +MembershipChanges, +Configuration, ConfigurationHistory, +RemovedMembers
//     snapshots, compaction      +SnapshotInstall
//     deletion, quorum loss      +ClusterDeletion, +QuorumLossRecovery
//     state for callers, tests   +Overview, +Invariants
//
// Comments cite "In Search of an Understandable Consensus Algorithm" (Ongaro and Ousterhout 2014) by section and figure
// alone, and Ongaro's thesis as "Ongaro 2014".

import FlotillaWire

/// The Raft state of one member of a cluster, which consumes `Event` values and produces `Action` values. The comment
/// at the top of this file describes how to drive it.
@usableFromInline
package struct RaftServer: Sendable {
    /// The unique ID of this member and its storage.
    package let uid: ServerUID
    /// The role in the current term.
    @usableFromInline package internal(set) var role: Role = .follower
    /// The leader of the current term, or `nil` if no leader is known or contact with the leader has been lost.
    package internal(set) var leader: ServerUID?
    /// The highest log index that is known to be committed. Never decreases.
    @usableFromInline package internal(set) var commitIndex: LogIndex
    /// Whether the caller must call `flush` after the current batch of events.
    package internal(set) var needsFlush = false
    /// The time at which the caller must report `Event.tick`, or `nil` if no timer is running, as in an idle cluster.
    package internal(set) var deadline: Instant?
    /// The current term and vote. The caller may still be writing them to disk.
    @usableFromInline package internal(set) var hardState: HardState
    /// The terms of all entries in the log, durable or not.
    @usableFromInline package internal(set) var logTerms: LogTerms
    /// The index of the entry that deletes the cluster, whether or not it is committed, or `nil` if the log has no such
    /// entry.
    @usableFromInline package internal(set) var endIndex: LogIndex?

    /// The latest term and vote that are known to be on disk.
    var durableHardState: HardState
    @usableFromInline var durableLog: DurableLog
    /// The flow-control limits and the reply timeout for replication, copied from `settings`.
    let window: Window
    @usableFromInline var configurations: ConfigurationHistory
    /// All other members, in the order of the latest configuration.
    var peers: [Peer] = []
    @usableFromInline var isVoter = false
    var quorum = Quorum()
    /// The format level of the latest configuration.
    package internal(set) var formatLevel = FormatLevel.original
    /// Whether the latest configuration has a learner that is to become a voter.
    var hasPromotable = false
    /// Whether this member was once in a configuration, but is in neither the committed configuration nor any later
    /// one.
    @usableFromInline var isInNoConfiguration = false

    /// The time at which the election timer expires. `nil` on a leader, on a follower in contact with its leader, and
    /// on a member that may not campaign.
    var electionDeadline: Instant?
    /// The commit index in the notice by which another member reported this member's removal, or `nil` if no such
    /// notice applies.
    @usableFromInline var removedAt: LogIndex?
    /// Whether the caller forbids campaigning (`Event.unfitToLead`).
    package internal(set) var isUnfitToLead = false
    /// Whether this member delays its campaigns and rejects leadership transfers because it cannot serve clients
    /// (`Event.reluctantToLead`).
    package internal(set) var isReluctantToLead = false
    /// Whether the caller prefers other members as leader, although this member is able to be leader.
    package internal(set) var isLastChoice = false
    /// Whether this member waits for the caller to call `passGate` after it wins a pre-vote and before it requests
    /// votes.
    package var isGated = false
    /// Whether this member, as leader, sends a snapshot to a member with an empty log although it still has all entries.
    /// The caller must have a snapshot.
    package var startsMembersFromSnapshot = false

    /// On a follower: whether a message from the leader has arrived since the connection to the leader was established.
    var isLeaderHeard = false
    /// On a follower: whether the leader is a reachable voter in `peers`. Cached to avoid searching `peers` for every
    /// message.
    var isLeaderUpAndVoter = false
    /// On a follower: the index through which the log is known to match the log of the current term's leader.
    var verified: LogIndex = .zero
    /// On a follower: the highest index acknowledged to the current term's leader. Never exceeds `verified` or
    /// `durableIndex`.
    var acknowledged: LogIndex = .zero
    /// On a follower: whether a reply must be sent to the leader once the term is durable, even if the reply
    /// acknowledges no new entries.
    var isReplyOwed = false

    /// On a leader: the index of the no-op entry that it appended at the start of its term.
    @usableFromInline var noopIndex: LogIndex = .zero
    /// On a leader: the time at which it steps down for lack of a quorum, or `nil` while it is in contact with a
    /// majority.
    var quorumDeadline: Instant?
    var reads: ReadRounds
    var transfer: Transfer?

    // Replication does not access the remaining properties. They come last, so that the properties above occupy as few
    // cache lines as possible.

    var random: SplitMix64
    /// Timeouts and size limits.
    package let settings: RaftSettings
    /// The IDs of the replicas whose nodes are connected. Includes replicas outside the configuration, because they may
    /// be added later.
    @usableFromInline var upServers: [ServerUID] = []
    /// Whether this member has ever appeared in a configuration in its own log. `false` while the member is still
    /// joining.
    package internal(set) var hasBeenMember = false
    /// The ID that the latest shrink wrote into the configuration, if any. `nil` while the member is still joining,
    /// because its log may end before the latest shrink.
    package var historyID: HistoryID? { hasBeenMember ? configuration.history : nil }
    /// During a campaign: the time at which to resend the request to the voters that have not granted it. Requests and
    /// replies can be lost when only one of two nodes considers the other to be down.
    var voteRetryDeadline: Instant?
    /// Whether the current campaign's requests have been sent only once so far. During that time, a pre-candidate may
    /// withhold its pre-vote from a rival with an equally up-to-date log (`holdsBackPreVote`).
    var isFirstVoteRound = false
    /// Whether this member has shortened its election timer after a split vote since a leader was last known. The timer
    /// is shortened only once.
    var hasRetriedEarly = false
    /// The term in which this member became a candidate. Zero after startup, and once that term has a leader.
    ///
    /// Votes for any other term must not count, because the membership may have changed since, or this member may
    /// already have been leader of that term.
    var campaignTerm = Term.zero
    /// The number of elections that this member has started since a leader was last known.
    var campaignCount = 0
    /// The kind of vote that this candidate requests.
    var campaignKind: VoteRequest.Kind = .vote
    /// A vote that was granted but is not durable yet, and the candidate that waits for it.
    var pendingVote: (reply: VoteReply, to: ServerUID)?
    var forwardedReads: ForwardedReads

    /// Creates a member from the state recovered from its disk.
    ///
    /// - Parameters:
    ///   - recovered: The recovered state. Its `inconsistency` must be `nil`.
    ///   - seed: Determines the random delays and the initial request numbers. The seed must differ between members and
    ///     between restarts. If a seed from before a crash were reused, a delayed reply to an old query could answer a
    ///     new query with stale state.
    ///   - now: The current time.
    package init(uid: ServerUID, settings: RaftSettings, recovered: RecoveredState, seed: UInt64, now: Instant) {
        precondition(recovered.inconsistency == nil, "can't start \(uid): \(recovered.inconsistency ?? "")")
        self.uid = uid
        self.settings = settings
        window = Window(settings)
        hardState = recovered.hardState
        durableHardState = recovered.hardState
        logTerms = recovered.logTerms
        durableLog = DurableLog(index: recovered.logTerms.lastIndex, epoch: recovered.epoch)
        endIndex = recovered.endIndex
        commitIndex = max(recovered.commitFloor, recovered.logTerms.baseIndex)
        configurations = ConfigurationHistory(recovered.configurations, commitIndex: commitIndex)
        random = SplitMix64(seed: seed)
        let start = random.next()
        forwardedReads = ForwardedReads(start: start)
        reads = ReadRounds(after: start >> 1)
        hasBeenMember = configurations.names(uid)
        _ = configurations.forget(before: commitIndex)
        adoptConfiguration(now: now)
        let isFresh = hardState.term == .zero && lastIndex == .zero
        armElectionTimer(isFresh ? settings.freshStartDelay : settings.electionDelay, now: now)
        // A sole voter campaigns immediately, because no other member can be leader.
        if canCampaign, isVoter, configuration.voters.count == 1 { electionDeadline = now }
        deadline = earliestDeadline
    }

    /// Handles one event and appends the resulting actions to `actions`.
    ///
    /// - Parameter now: the current time; never earlier than in the previous call.
    package mutating func step(_ event: Event, now: Instant, actions: inout Actions) {
        switch event {
        case .tick: tick(now: now, actions: &actions)
        case .message(let message, from: let sender): receive(message, from: sender, now: now, actions: &actions)
        case .appendEntries(let message, from: let sender, terms: let terms, configurations: let items, end: let end):
            let entries = ReceivedEntries(message: message, terms: terms, configurations: items, endIndex: end)
            receive(entries, from: sender, now: now, actions: &actions)
        case .entriesDurable(epoch: let epoch, through: let through):
            entriesDurable(epoch: epoch, through: through, actions: &actions)
        case .hardStateDurable(let state): hardStateDurable(state, now: now, actions: &actions)
        case .peerUp(let peer): peerUp(peer, now: now, actions: &actions)
        case .peerDown(let peer): peerDown(peer, now: now, actions: &actions)
        case .peerState(let peer, term: let term, leader: let leader):
            peerState(peer, term: term, leader: leader, now: now, actions: &actions)
        case .entriesFetched: if role == .leader { needsFlush = true }
        case .snapshotEnded(let peer): snapshotEnded(peer)
        case .snapshotInstalled(let index, let term, let configuration):
            install(index: index, term: term, configuration: configuration, now: now, actions: &actions)
        case .compacted(through: let index): compact(through: index)
        case .read(token: let token): read(token: token, actions: &actions)
        case .transferLeadership(to: let target, giveUpAt: let limit):
            transferLeadership(to: target, giveUpAt: limit, now: now, actions: &actions)
        case .triggerElection: triggerElection(now: now, actions: &actions)
        case .unfitToLead(let isUnfit): unfitToLead(isUnfit, now: now, actions: &actions)
        case .reluctantToLead(let isReluctant): reluctantToLead(isReluctant, now: now)
        }
        endStep(now: now, actions: &actions)
    }

    /// Makes a leader step down and delay its next campaign, so that a member with a shorter log can be elected. Does
    /// nothing unless the other reachable voters form a majority, because this member will not vote for such a log.
    package mutating func resign(now: Instant, actions: inout Actions) {
        guard role == .leader, isMajority(withSelf: false, \.isUp) else { return }
        becomeFollower(in: term, now: now, actions: &actions)
        electionDeadline = electionDeadline.map { $0 + settings.reluctance }
        endStep(now: now, actions: &actions)
    }

    // The next two overloads handle the most frequent events without the cost of constructing and copying an `Event`.

    /// Like `step` with `Event.message`.
    package mutating func step(
        _ message: ConsensusMessage, from sender: ServerUID, now: Instant, actions: inout Actions
    ) {
        receive(message, from: sender, now: now, actions: &actions)
        endStep(now: now, actions: &actions)
    }

    /// Like `step` with `Event.entriesDurable`.
    package mutating func step(durable epoch: LogEpoch, through: LogIndex, now: Instant, actions: inout Actions) {
        entriesDurable(epoch: epoch, through: through, actions: &actions)
        endStep(now: now, actions: &actions)
    }

    @inline(__always)
    private mutating func endStep(now: Instant, actions: inout Actions) {
        if role == .leader {
            if hasPromotable { promoteCaughtUpLearner(now: now, actions: &actions) }
            checkQuorum(now: now, actions: &actions)
        }
        updateDeadline()
    }

    private mutating func receive(
        _ message: ConsensusMessage, from sender: ServerUID, now: Instant, actions: inout Actions
    ) {
        guard sender != uid, isCredible(message.term) else { return }
        switch message {
        case .appendEntries: preconditionFailure("an AppendEntries comes by its own event, with its terms")
        case .appendReply(let reply): receive(reply, from: sender, now: now, actions: &actions)
        case .commitNotice(let notice): receive(notice, from: sender, now: now, actions: &actions)
        case .voteRequest(let request): receive(request, from: sender, now: now, actions: &actions)
        case .voteReply(let reply): receive(reply, from: sender, now: now, actions: &actions)
        case .readRound(let round): receive(round, from: sender, now: now, actions: &actions)
        case .readRoundReply(let reply): receiveReply(reply, from: sender, now: now, actions: &actions)
        case .readIndexRequest(let request): receive(request, from: sender, now: now, actions: &actions)
        case .readIndexReply(let reply): receive(reply, from: sender, now: now, actions: &actions)
        case .timeoutNow(let message): receive(message, from: sender, now: now, actions: &actions)
        case .removed(let notice): receive(notice, now: now, actions: &actions)
        case .installSnapshot(let offer): receive(offer, from: sender, now: now, actions: &actions)
        }
    }

    /// Sends the messages that have accumulated since the last call. Call this method after each batch of events. Only
    /// a leader has anything to send.
    ///
    /// Each follower that is within its flow-control limits receives one `AppendEntries`, or several while it catches
    /// up. It also receives a commit notice if no other message carries the commit index, and a read round if queries
    /// are waiting. Finally, a leader whose removal or demotion is committed steps down.
    ///
    /// - Parameter log: Provides the sizes of this member's log entries.
    package mutating func flush(log: some LogExtents, now: Instant, actions: inout Actions) {
        flush(log: log, links: UnlimitedLinks(), now: now, actions: &actions)
    }

    /// Notifies a leader that a congested connection has capacity again, so that the next flush sends the waiting
    /// entries.
    package mutating func linkHasCapacity() { if role == .leader { needsFlush = true } }

    /// Like `flush`, but sends only as many entries as the connections allow.
    package mutating func flush(log: some LogExtents, links: some FollowerLinks, now: Instant, actions: inout Actions) {
        guard needsFlush else { return }
        needsFlush = false
        guard role == .leader else { return }
        startReadRound(now: now, actions: &actions)
        for position in peers.indices { replicate(to: position, log: log, links: links, now: now, actions: &actions) }
        retire(now: now, actions: &actions)
        updateDeadline()
    }

    /// Whether `other` is a term that another member can plausibly have reached.
    ///
    /// Each election increments the term by one, so no member falls 2^32 terms behind. Adopting a much later term would
    /// be irreversible, and would leave few or no terms for later elections.
    package func isCredible(_ other: Term) -> Bool {
        other.rawValue <= Limits.position && other.rawValue <= term.rawValue + Self.termsAhead
    }

    private static let termsAhead: UInt64 = 1 << 32
}
