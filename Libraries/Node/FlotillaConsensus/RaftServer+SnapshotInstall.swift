import FlotillaWire

// Snapshots, for followers that need entries which are no longer in the log (section 7). The caller stores and sends
// the snapshots themselves.
extension RaftServer {
    /// Handles a leader's offer of a snapshot. The follower requests the snapshot only if the snapshot extends beyond
    /// its commit index, because its committed entries already match the leader's log.
    mutating func receive(_ offer: InstallSnapshot, from sender: ServerUID, now: Instant, actions: inout Actions) {
        guard offer.term >= term else {
            let reply = AppendReply(term: term, outcome: .stale)
            return actions.append(.send(.appendReply(reply), to: sender))
        }
        // Ignore invalid offers. The limit on the snapshot's index leaves enough unused indexes for later entries.
        guard offer.index.rawValue <= Limits.position / 2, offer.indexTerm <= offer.term, offer.index > .zero,
            acceptLeader(sender, in: offer.term, now: now, actions: &actions)
        else { return }
        guard offer.index > commitIndex else {
            verified = max(verified, commitIndex)
            return acknowledge(force: true, actions: &actions)
        }
        actions.append(.wantSnapshot(index: offer.index, term: offer.indexTerm, from: sender))
    }

    /// Handles a snapshot from the leader that has become durable on this member. If the log contains the snapshot's
    /// last entry, the later entries are kept. Otherwise the whole log is discarded (figure 13).
    mutating func install(
        index: LogIndex, term indexTerm: Term,
        configuration: (index: LogIndex, configuration: ClusterConfiguration), now: Instant, actions: inout Actions
    ) {
        // If the entries that the snapshot covers were committed here during its installation, only compact the log.
        guard index > commitIndex else { return compact(through: index) }
        if logTerms.term(at: index) == indexTerm {
            durableLog.cover(through: index)
        } else {
            precondition(role != .leader, "a snapshot of what is not in the leader's log: \(self)")
            durableLog.reset(to: index)
            logTerms = LogTerms(baseIndex: index, baseTerm: indexTerm)
            configurations = ConfigurationHistory([configuration], commitIndex: index)
            verified = min(verified, index)
            acknowledged = min(acknowledged, index)
            // A snapshot never covers a cluster's deletion entry, so the new, empty log has no such entry.
            endIndex = nil
            actions.append(.resetLog(after: index, epoch: logEpoch))
        }
        advanceCommit(to: index)
        logTerms.compact(through: index)
        // The snapshot covers only committed entries, which match the log of every leader.
        verified = max(verified, index)
        adoptConfiguration(now: now)
        // The snapshot's configuration may have changed whether this member is a voter, so stop the campaign or start
        // the election timer if necessary.
        if role == .preCandidate || role == .candidate, !canCampaign {
            becomeFollower(in: term, now: now, actions: &actions)
        } else if role == .follower, leader == nil, electionDeadline == nil {
            armElectionTimer(electionDelay, now: now)
        }
        acknowledge(force: true, actions: &actions)
    }

    /// Discards the log's terms through `index`, which a durable snapshot of this member now covers.
    mutating func compact(through index: LogIndex) {
        precondition(index <= commitIndex, "a snapshot through \(index) of what is not committed: \(self)")
        logTerms.compact(through: index)
        durableLog.cover(through: index)
    }

    /// On a leader, handles the end of a snapshot transfer by probing the member again to find out where its log ends.
    mutating func snapshotEnded(_ uid: ServerUID) {
        guard role == .leader, let position = position(of: uid), peers[position].progress.state == .snapshot else {
            return
        }
        peers[position].progress.reset()
        needsFlush = true
    }
}
