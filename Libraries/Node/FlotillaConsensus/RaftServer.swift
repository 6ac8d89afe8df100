// FlotillaConsensus is Raft for one member of one cluster, without I/O.
//
// `RaftServer` is a value. The caller reports what happens (`Event`), and carries out what the server asks for
// (`Action`). The server has no thread, reads no clock and never sees the bytes of an entry: it knows the terms of its
// log (`LogTerms`) and, in `flush`, the lengths of the entries (`LogExtents`). The caller owns the log, the disk, the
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
// The caller must
//
// - step events in the order in which they happened, with a time that never goes back;
// - carry out actions in their order, and those of an `appendEntries` before the next event, since `accept` refers to
//   the entries that came with it;
// - write terms, votes, entries and truncations of a server to disk in that order too, and report with
//   `hardStateDurable` and `entriesDurable` what is durable. Messages need not wait for the disk: the server holds back
//   those that depend on a write until that is reported;
// - append proposed entries to the log before the next `flush`, which is where a leader sends them;
// - report with `peerUp`, `peerDown` and `peerState` which servers are reachable and whom they follow. There are no
//   heartbeats: nodes monitor each other once for all their clusters, so an idle cluster is silent.
//
// Where to find what (`+` stands for `RaftServer+`):
//
//     terms, votes, leaders      +Roles, +Timers, +Election (pre-vote, vote), +Voting (the voters' side)
//     log replication            +LeaderReplication, Progress, +FollowerReplication, LogTerms, DurableLog, +Commit
//     reachability, check-quorum +PeerLiveness
//     linearizable reads         +ReadIndex, ReadRounds
//     leadership transfer        +LeadershipTransfer
//     members, learners          +MembershipChanges, +Configuration, ConfigurationHistory, +RemovedMembers
//     snapshots, compaction      +Snapshots
//     end of a cluster           +ClusterDeletion; +QuorumLossRecovery when a majority is lost for good
//     state for callers, tests   +Overview, +Invariants
//
// Comments cite "In Search of an Understandable Consensus Algorithm" (Ongaro and Ousterhout 2014) by section and figure
// alone, and Ongaro's thesis as "Ongaro 2014".

import FlotillaWire

/// One member of a Raft cluster, as a value: events go in, actions come out. The top of this file says how to drive it.
public struct RaftServer: Sendable {
    /// The identity of this server and its storage.
    public let uid: ServerUID
    /// The role in the current term.
    public internal(set) var role: Role = .follower
    /// The leader of the current term; `nil` while none is known, and after contact with it was lost.
    public internal(set) var leader: ServerUID?
    /// The log is known to be committed through this index. Never falls.
    public internal(set) var commitIndex: LogIndex
    /// Whether the caller must call `flush` at the end of the turn.
    public internal(set) var needsFlush = false
    /// When the caller must step `tick`; `nil` while no timeout is running, as in an idle cluster.
    public internal(set) var deadline: Instant?
    /// The current term and vote. The caller may still be writing them to disk.
    public internal(set) var hardState: HardState
    /// The terms of all entries in the log, durable or not.
    public internal(set) var logTerms: LogTerms
    /// The index of the entry that ends (deletes) the cluster, committed or not; `nil` when the log has none.
    public internal(set) var endIndex: LogIndex?

    /// The latest term and vote that are known to be on disk.
    var durableHardState: HardState
    var durableLog: DurableLog
    /// The settings that replication needs.
    let window: Window
    var configurations: ConfigurationHistory
    /// All other members, in the order of the latest configuration.
    var peers: [Peer] = []
    var isVoter = false
    var quorum = Quorum()
    /// The format level of the latest configuration.
    package internal(set) var formatLevel = FormatLevel.original
    /// Whether the latest configuration has a learner that is to become a voter.
    var hasPromotable = false
    /// Whether this server was a member, and neither the committed configuration nor a later one names it.
    var isInNoConfiguration = false

    /// When to start a campaign. `nil` on a leader, while a leader is heard, and on a server that must not campaign.
    var electionDeadline: Instant?
    /// The committed index at which another server said that this one is no member any more.
    var removedAt: LogIndex?
    /// Whether the caller forbids campaigning (`Event.unfitToLead`).
    public internal(set) var isUnfitToLead = false
    /// Whether other members should lead if any can (`Event.reluctantToLead`).
    public internal(set) var isReluctantToLead = false
    /// Whether the caller wants other members to lead, although this one could.
    package internal(set) var isLastChoice = false
    /// Whether the caller has a say between pre-vote and vote: see `isAtGate`.
    package var isGated = false

    /// Follower: whether the leader has been heard since its connection came up.
    var isLeaderHeard = false
    /// Follower: whether the leader is a voter among `peers`, and up. Saves each message a look at them.
    var isLeaderUpAndVoter = false
    /// Follower: the log matches that of this term's leader through this index.
    var verified: LogIndex = .zero
    /// Follower: the highest index acknowledged to this term's leader. At most `verified`, and durable.
    var acknowledged: LogIndex = .zero
    /// Follower: whether the leader waits for a reply, even one that acknowledges nothing new.
    var isReplyOwed = false

    /// Leader: the index of the noop that began its term.
    var noopIndex: LogIndex = .zero
    /// Leader: when to step down; `nil` while a majority is heard.
    var quorumDeadline: Instant?
    var reads: ReadRounds
    var transfer: Transfer?

    // Replication does not need the rest. It comes last, so that the properties above share few lines of the cache.

    var random: SplitMix64
    /// Timeouts and size limits.
    public let settings: RaftSettings
    /// The servers whose connection is up. Includes servers that are no members: they may become members later.
    var upServers: [ServerUID] = []
    /// Whether any configuration in this server's log has named it. `false` on a server that is still joining.
    public internal(set) var hasBeenMember = false
    /// While campaigning: when to send the vote requests again to voters that have not granted them. Requests and
    /// replies can get lost where one node counts the other as down, but not the reverse.
    var voteRetryDeadline: Instant?
    /// Whether this campaign's requests have been sent only once so far. During that time a pre-candidate holds back
    /// its pre-vote from rivals with the same log (`holdsBackPreVote`).
    var isFirstVoteRound = false
    /// Whether this server has cut a lost election short since a leader was last known. It does so only once.
    var hasRetriedEarly = false
    /// The term in which this server campaigns; zero once that term has a leader, and after a start.
    ///
    /// Votes for any other term must not count: the members may have changed since, or this server may have led that
    /// term already.
    var campaignTerm = Term.zero
    /// How many elections this server has started since a leader was last known.
    var campaignCount = 0
    /// The kind of vote that this candidate requests.
    var campaignKind: VoteRequest.Kind = .vote
    /// A vote that was granted but is not durable yet, and the candidate that waits for it.
    var pendingVote: (reply: VoteReply, to: ServerUID)?
    var forwardedReads: ForwardedReads

    /// Starts a server from what is on its disk.
    ///
    /// - Parameters:
    ///   - recovered: must have no `inconsistency`.
    ///   - seed: decides the random delays and the first request numbers. It must differ between servers and between
    ///     starts: with a seed from before a crash, a late reply to an old query could answer a new one with old state.
    ///   - now: the current time.
    public init(uid: ServerUID, settings: RaftSettings, recovered: RecoveredState, seed: UInt64, now: Instant) {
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
        // An only voter has nobody to wait for.
        if canCampaign, isVoter, configuration.voters.count == 1 { electionDeadline = now }
        deadline = earliestDeadline
    }

    /// Handles one event and appends the resulting actions to `actions`.
    ///
    /// - Parameter now: the current time; never earlier than in the previous call.
    public mutating func step(_ event: Event, now: Instant, actions: inout Actions) {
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

    // The next two are what `step` does for their events. They save the most frequent steps the copies of an `Event`.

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

    /// Ends a turn: sends what has gathered since the last call. Only a leader has anything to send.
    ///
    /// Each follower with room in its window gets one `AppendEntries`, or several while it catches up; a commit notice,
    /// if no other message tells it the commit index; and a read round, if queries wait for one. A leader whose loss of
    /// its vote is committed then steps down.
    ///
    /// - Parameter log: the lengths of this server's entries.
    public mutating func flush(log: some LogExtents, now: Instant, actions: inout Actions) {
        flush(log: log, links: UnlimitedLinks(), now: now, actions: &actions)
    }

    /// Has the next flush send entries that have waited for room on a connection.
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

    /// Whether another server can really have reached this term.
    ///
    /// Each election raises the term by one, so no member falls 2^32 terms behind. Believing a far later term would be
    /// permanent, and would leave few or no terms for later elections.
    public func isCredible(_ other: Term) -> Bool {
        other.rawValue <= Limits.position && other.rawValue <= term.rawValue + Self.termsAhead
    }

    private static let termsAhead: UInt64 = 1 << 32
}
