import FlotillaConsensus
import FlotillaWire

/// A stub of a Raft log in which all entries have the same length.
private struct EqualEntries: LogExtents {
    let length = EntryHeader.byteCount + 256

    func extent(from first: LogIndex, through last: LogIndex, bytes: Int) -> (through: LogIndex, bytes: Int)? {
        let count = min(last - first + 1, max(1, bytes / length))
        return (first + (count - 1), count * length)
    }
}

/// Benchmarks a Raft leader's work for one batch of commands: proposing the commands, sending them to two followers,
/// and committing them once they are durable on all three members.
let coreStep = Piece(name: "core-batch") { count in
    var leader = Leader()
    measured { for _ in 0..<count { leader.commitBatch() } }
    check(leader.core.commitIndex.rawValue >= UInt64(count * batchSize), "committed \(leader.core.commitIndex)")
}

private struct Leader {
    var core: RaftServer
    private var actions = Actions()
    private let followers: [ServerUID]
    private var now = Instant(nanoseconds: 1_000_000_000)

    init() {
        let uids = (1...3).map { ServerUID(high: 5, low: $0) }
        let members = must {
            try uids.map { uid in
                let node = try NodeName("n\(uid.low)")
                return Member(
                    id: ServerID(cluster: try ClusterName("bench"), node: node), uid: uid,
                    nodeID: NodeID(high: 7, low: uid.low), address: NodeAddress(host: "host", port: UInt16(uid.low)))
            }
        }
        followers = Array(uids[1...])
        core = RaftServer(
            uid: uids[0], settings: RaftSettings(), recovered: .fresh(ClusterConfiguration(members: members)), seed: 1,
            now: now)
        for follower in followers { step(.peerUp(follower)) }
        step(.triggerElection)
        for kind in [VoteRequest.Kind.preVote, .vote] {
            let term = kind == .preVote ? core.hardState.term.next : core.hardState.term
            step(.message(.voteReply(VoteReply(kind: kind, term: term, granted: true)), from: followers[0]))
            step(.hardStateDurable(core.hardState))
        }
        check(core.role == .leader, "the server is a \(core.role)")
        acknowledge()
    }

    private mutating func step(_ event: Event) {
        core.step(event, now: now, actions: &actions)
        actions.removeAll(keepingCapacity: true)
    }

    private mutating func flush() {
        core.flush(log: EqualEntries(), now: now, actions: &actions)
        actions.removeAll(keepingCapacity: true)
    }

    /// Reports all log entries as durable on the leader and on both followers, so that the leader commits them.
    private mutating func acknowledge() {
        flush()
        let last = core.logTerms.lastIndex
        step(.entriesDurable(epoch: core.logEpoch, through: last))
        for follower in followers {
            step(.message(.appendReply(AppendReply(term: core.term, outcome: .matched(last))), from: follower))
        }
        flush()
    }

    mutating func commitBatch() {
        now = now + .microseconds(100)
        guard case .success = core.propose(count: batchSize) else { return check(false, "the leader refuses commands") }
        acknowledge()
    }
}
