import FlotillaWire

// The follower's side of log replication (section 5.3). A follower accepts entries from the leader of the message's
// term even if that leader is not in the local configuration, because the entries may include the configuration that
// adds the leader.
extension RaftServer {
    mutating func receive(
        _ entries: ReceivedEntries, from sender: ServerUID, now: Instant, actions: inout Actions
    ) {
        let message = entries.message
        guard sender != uid, isCredible(message.term), entries.isWellFormed else { return }
        guard message.term >= term else {
            let reply = AppendReply(term: term, outcome: .stale)
            return actions.append(.send(.appendReply(reply), to: sender))
        }
        guard acceptLeader(sender, in: message.term, now: now, actions: &actions) else { return }
        guard isConsistent(with: message) else { return replyConflict(message, to: sender, actions: &actions) }
        guard message.count == 0 || appendMissing(entries, now: now, actions: &actions) else { return }
        verified = max(verified, message.lastIndex)
        advanceCommit(to: min(message.commitIndex, verified))
        if durableIndex >= message.lastIndex { acknowledge(force: true, actions: &actions) }
    }

    /// The consistency check of `AppendEntries`: whether the local log has the message's previous term at the message's
    /// previous index. A compacted index always passes, because compacted entries are committed.
    @inline(__always)
    private func isConsistent(with message: AppendEntries) -> Bool {
        message.previousIndex < logTerms.baseIndex || logTerms.term(at: message.previousIndex) == message.previousTerm
    }

    /// Appends the received entries that the log lacks. Matching entries are kept, so a short, delayed or duplicated
    /// message is harmless. The log is truncated only if an entry has a different term at the same index.
    ///
    /// - Returns: `false` if the received entries conflict with committed entries. The rest of the message must then be
    ///   ignored.
    private mutating func appendMissing(_ entries: ReceivedEntries, now: Instant, actions: inout Actions) -> Bool {
        let message = entries.message
        let skip = logTerms.sharedCount(after: message.previousIndex, entries.terms, through: message.lastIndex)
        guard skip < message.count else { return true }
        let first = message.previousIndex + skip + 1
        // `isConsistent` cannot check a compacted index. If the first new entry has a lower term than the last
        // compacted entry, the leader's log conflicts with the compacted entries.
        if message.previousIndex < logTerms.baseIndex, let term = entries.term(at: first), term < logTerms.baseTerm {
            actions.append(.contradicted(index: first))
            return false
        }
        var isConfigurationChanged = false
        if first <= lastIndex {
            guard first > max(commitIndex, verified) else {
                // Never truncate committed entries. This conflict means that a member's data directory was rolled back,
                // or that there is a bug. This member can no longer follow the leader, and an operator must intervene.
                actions.append(.contradicted(index: first))
                return false
            }
            logTerms.truncate(from: first)
            durableLog.truncate(from: first)
            isConfigurationChanged = configurations.truncate(from: first)
            forgetEnd(from: first)
            actions.append(.truncate(from: first, epoch: logEpoch))
        }
        logTerms.append(entries.terms, through: message.lastIndex)
        for item in entries.configurations where item.index >= first {
            configurations.append(index: item.index, item.configuration)
            isConfigurationChanged = true
        }
        noteEnd(entries.endIndex, from: first)
        if isConfigurationChanged { adoptConfiguration(now: now) }
        actions.append(.accept(skip: skip))
        return true
    }

    /// Rejects an `AppendEntries` message that failed the consistency check. The reply contains the last index at which
    /// the logs may match, given the message's previous term.
    private func replyConflict(_ message: AppendEntries, to sender: ServerUID, actions: inout Actions) {
        let start = message.previousIndex > lastIndex ? lastIndex : message.previousIndex.previous
        let probe = logTerms.lastIndex(notAfter: start, termAtMost: message.previousTerm)
        let reply = AppendReply(
            term: term,
            outcome: .conflict(probe: probe, probeTerm: logTerms.term(at: probe) ?? .zero, lastIndex: lastIndex))
        actions.append(.send(.appendReply(reply), to: sender))
    }

    /// Acknowledges the entries that are durable and match the leader's log. Sends nothing if there is nothing new to
    /// acknowledge, unless `force` is set.
    ///
    /// The reply is delayed until the current term is durable. Otherwise this member could lose the term in a crash,
    /// and then vote in that term against the leader that relies on the acknowledgement.
    mutating func acknowledge(force: Bool, actions: inout Actions) {
        let reached = min(durableIndex, verified)
        guard role == .follower, let leader, force || reached > acknowledged else { return }
        guard durableHardState.term == term else {
            isReplyOwed = isReplyOwed || force
            return
        }
        isReplyOwed = false
        acknowledged = max(acknowledged, reached)
        actions.append(.send(.appendReply(AppendReply(term: term, outcome: .matched(reached))), to: leader))
    }

    /// On a follower, makes the leader resend the entries after this log's last entry without waiting for the reply
    /// timeout.
    ///
    /// Sends two replies: an acknowledgement, which completes any probe that the leader has in flight, and a conflict,
    /// which makes the leader start a new probe.
    package mutating func requestEntries(actions: inout Actions) {
        guard role == .follower, let leader else { return }
        acknowledge(force: true, actions: &actions)
        let outcome = AppendReply.Outcome.conflict(probe: lastIndex, probeTerm: lastTerm, lastIndex: lastIndex)
        actions.append(.send(.appendReply(AppendReply(term: term, outcome: outcome)), to: leader))
    }

    mutating func receive(_ notice: CommitNotice, from sender: ServerUID, now: Instant, actions: inout Actions) {
        guard notice.term >= term, acceptLeader(sender, in: notice.term, now: now, actions: &actions) else { return }
        advanceCommit(to: min(notice.commitIndex, verified))
    }
}
