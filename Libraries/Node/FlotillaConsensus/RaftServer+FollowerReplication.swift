import FlotillaWire

// The follower's side of replication (section 5.3). Entries are accepted from the leader of the term that the message
// names, even if the local configuration does not name it: the configuration that does may be among them.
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

    /// The consistency check of `AppendEntries`: whether the logs match through the position before the entries. They
    /// always do where this log is committed.
    @inline(__always)
    private func isConsistent(with message: AppendEntries) -> Bool {
        message.previousIndex < logTerms.baseIndex || logTerms.term(at: message.previousIndex) == message.previousTerm
    }

    /// Appends the entries that the log lacks. Entries that it has already stay, so a short, late or repeated message
    /// does no harm. Only an entry with another term at the same index removes the tail of the log.
    ///
    /// - Returns: `false` if the entries contradict committed ones. Nothing in the message can be trusted then.
    private mutating func appendMissing(_ entries: ReceivedEntries, now: Instant, actions: inout Actions) -> Bool {
        let message = entries.message
        let skip = logTerms.sharedCount(after: message.previousIndex, entries.terms, through: message.lastIndex)
        guard skip < message.count else { return true }
        let first = message.previousIndex + skip + 1
        // `isConsistent` could not check a position before the base. If terms fall after the base, the leader has a
        // different entry there.
        if message.previousIndex < logTerms.baseIndex, let term = entries.term(at: first), term < logTerms.baseTerm {
            actions.append(.contradicted(index: first))
            return false
        }
        var isConfigurationChanged = false
        if first <= lastIndex {
            guard first > max(commitIndex, verified) else {
                // A member's disk was put back to an older state, or its program has a fault. What is committed here
                // stays. The operator must decide what to do with this server, which can't follow any more.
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

    /// Tells the leader the last index at which the logs may match, given the term that the leader has at the position
    /// it asked for.
    private func replyConflict(_ message: AppendEntries, to sender: ServerUID, actions: inout Actions) {
        let start = message.previousIndex > lastIndex ? lastIndex : message.previousIndex.previous
        let probe = logTerms.lastIndex(notAfter: start, termAtMost: message.previousTerm)
        let reply = AppendReply(
            term: term,
            outcome: .conflict(probe: probe, probeTerm: logTerms.term(at: probe) ?? .zero, lastIndex: lastIndex))
        actions.append(.send(.appendReply(reply), to: sender))
    }

    /// Acknowledges what matches the leader's log and is durable, if that is more than before or `force` is set.
    ///
    /// The reply waits until the term is durable. After a crash that forgets the term, this server could otherwise vote
    /// in it against the leader that counts on the acknowledgement.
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

    /// Follower: has the leader send again what follows the last entry of this log, without waiting for its timeout.
    ///
    /// The acknowledgement ends a probe that the leader has in flight. The conflict starts the next one.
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
