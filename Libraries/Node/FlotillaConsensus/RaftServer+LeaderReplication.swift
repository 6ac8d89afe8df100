import FlotillaWire

// The leader's side of log replication (section 5.3). Replication is optimistic and pipelined: the leader keeps sending
// without waiting for replies.
extension RaftServer {
    /// On a leader, reserves the next `count` log indexes for proposals.
    ///
    /// The caller must encode the entries with this member's term, starting at the returned index, and append them to
    /// the log in memory and on disk, labelled with `logEpoch`.
    package mutating func propose(count: Int) -> Result<LogIndex, ProposalRefusal> {
        precondition(count > 0, "a proposal of \(count) entries")
        guard role == .leader else { return .failure(.notLeader(leader: leader)) }
        if let transferTarget { return .failure(.transferring(to: transferTarget)) }
        // A leader that is about to step down could not report the outcome of a new entry to the client.
        if isRetiring { return .failure(.retiring) }
        if endIndex != nil { return .failure(.ending) }
        let first = lastIndex.next
        logTerms.append(count: count, term: term)
        needsFlush = true
        return .success(first)
    }

    /// Sends a follower the commit index and the entries that it lacks, up to the flow-control limits.
    mutating func replicate(
        to position: Int, log: some LogExtents, links: some FollowerLinks, now: Instant, actions: inout Actions
    ) {
        guard peers[position].isUp else { return }
        if peers[position].progress.isQuestionDue { ask(position, actions: &actions) }
        switch peers[position].progress.state {
        case .probe: sendProbe(to: position, log: log, links: links, now: now, actions: &actions)
        case .pipeline: fillWindow(of: position, log: log, links: links, now: now, actions: &actions)
        case .snapshot: break
        }
    }

    /// Sends an empty `AppendEntries` to check whether a follower has received all entries sent so far. The message
    /// arrives after those entries, so a conflict reply shows that some of them were dropped.
    @inline(never)
    private mutating func ask(_ position: Int, actions: inout Actions) {
        let last = peers[position].progress.lastSent
        guard let lastTerm = logTerms.term(at: last) else { return offerSnapshot(to: position, actions: &actions) }
        peers[position].progress.asked()
        let question = AppendEntries(
            term: term, previousIndex: last, previousTerm: lastTerm, commitIndex: commitIndex, count: 0)
        actions.append(.send(.appendEntries(question), to: peers[position].uid))
    }

    /// Offers a snapshot to a follower that needs compacted entries (section 7). Replication to the follower pauses
    /// until the follower has caught up with the compacted log or the caller reports `Event.snapshotEnded`.
    private mutating func offerSnapshot(to position: Int, actions: inout Actions) {
        peers[position].progress.awaitSnapshot()
        actions.append(.sendSnapshot(to: peers[position].uid))
    }

    @inline(__always)
    private func maySendEntries(from next: LogIndex) -> Bool {
        next > logTerms.baseIndex && (next.previous > .zero || !startsMembersFromSnapshot)
    }

    private mutating func sendProbe(
        to position: Int, log: some LogExtents, links: some FollowerLinks, now: Instant, actions: inout Actions
    ) {
        let next = peers[position].progress.next
        guard maySendEntries(from: next) else { return offerSnapshot(to: position, actions: &actions) }
        guard peers[position].progress.mayProbe(hasEntries: next <= lastIndex) else { return }
        if peers[position].progress.probeCarriesEntries, next <= lastIndex {
            let allowance = links.allowance(for: peers[position].uid, isProbe: true)
            guard allowance > 0 else { return links.waitForCapacity(for: peers[position].uid, next: next) }
            sendEntries(to: position, atMost: allowance, log: log, now: now, actions: &actions)
        } else {
            send(to: position, through: next.previous, bytes: 0, now: now, actions: &actions)
        }
    }

    private mutating func fillWindow(
        of position: Int, log: some LogExtents, links: some FollowerLinks, now: Instant, actions: inout Actions
    ) {
        var allowance: Int?
        while peers[position].progress.next <= lastIndex,
            peers[position].progress.hasCapacity(
                bytes: window.bytes, entries: window.entries)
        {
            let left = allowance ?? links.allowance(for: peers[position].uid, isProbe: false)
            guard left > 0 else {
                links.waitForCapacity(for: peers[position].uid, next: peers[position].progress.next)
                break
            }
            guard let bytes = sendEntries(to: position, atMost: left, log: log, now: now, actions: &actions) else {
                return
            }
            allowance = left - bytes
        }
        guard peers[position].progress.needsCommitNotice(through: commitIndex) else { return }
        peers[position].progress.sent(commit: commitIndex)
        let notice = CommitNotice(term: term, commitIndex: commitIndex)
        actions.append(.send(.commitNotice(notice), to: peers[position].uid))
    }

    /// Sends a follower as many of its next entries as fit into one message.
    ///
    /// - Returns: The size of the entries in bytes, or `nil` if they have been compacted or must first be read from
    ///   disk.
    @discardableResult
    private mutating func sendEntries(
        to position: Int, atMost allowance: Int, log: some LogExtents, now: Instant, actions: inout Actions
    ) -> Int? {
        let next = peers[position].progress.next
        guard maySendEntries(from: next) else {
            offerSnapshot(to: position, actions: &actions)
            return nil
        }
        let room = max(1, window.entries - peers[position].progress.inFlightEntries)
        let limit = min(lastIndex, next.previous + room)
        guard let extent = log.extent(from: next, through: limit, bytes: min(allowance, window.appendBytes)) else {
            actions.append(.fetchEntries(from: next))
            return nil
        }
        precondition(
            extent.through >= next && extent.through <= limit,
            "an extent through \(extent.through) of \(next)...\(limit)")
        send(to: position, through: extent.through, bytes: extent.bytes, now: now, actions: &actions)
        return extent.bytes
    }

    private mutating func send(
        to position: Int, through: LogIndex, bytes: Int, now: Instant, actions: inout Actions
    ) {
        let previous = peers[position].progress.next.previous
        // The message cannot be built if the previous entry has been compacted, because its term is no longer known.
        guard let previousTerm = logTerms.term(at: previous) else { return }
        let message = AppendEntries(
            term: term, previousIndex: previous, previousTerm: previousTerm, commitIndex: commitIndex,
            count: through - previous)
        peers[position].progress.sent(through: through, bytes: bytes, commit: commitIndex, now: now)
        actions.append(.send(.appendEntries(message), to: peers[position].uid))
    }

    mutating func receive(_ reply: AppendReply, from sender: ServerUID, now: Instant, actions: inout Actions) {
        guard !stepDownIfLater(reply.term, from: sender, now: now, actions: &actions) else { return }
        guard role == .leader, reply.term == term, let position = position(of: sender) else { return }
        peers[position].isHeard = peers[position].isUp
        switch reply.outcome {
        case .matched(let index): matched(index, at: position, now: now, actions: &actions)
        case .conflict(let probe, let probeTerm, lastIndex: _):
            conflicted(probe: probe, probeTerm: probeTerm, at: position)
        case .stale: break
        }
    }

    private mutating func matched(_ index: LogIndex, at position: Int, now: Instant, actions: inout Actions) {
        // Ignore an invalid reply: a correct follower never acknowledges entries beyond the leader's log.
        guard index <= lastIndex else { return }
        if peers[position].progress.matched(index, now: now, base: logTerms.baseIndex) {
            countCommitted(actions: &actions)
            continueTransfer(now: now, actions: &actions)
        }
        // Request a flush only if necessary. After most acknowledgements, there is nothing left to send.
        if peers[position].progress.needsMessage(last: lastIndex, commit: commitIndex) { needsFlush = true }
    }

    /// Handles a follower's conflict reply by moving the follower's next index back to where the logs may match.
    ///
    /// Terms never decrease within a log, so all of the leader's entries with a term above `probeTerm` can be skipped
    /// in one step. The logs are known to match if the leader has `probeTerm` at index `probe`.
    private mutating func conflicted(probe: LogIndex, probeTerm: Term, at position: Int) {
        guard probe >= peers[position].progress.match else { return }
        let shared = logTerms.lastIndex(notAfter: probe, termAtMost: probeTerm)
        let isCertain = shared == probe && logTerms.term(at: shared) == probeTerm
        if peers[position].progress.conflict(shared: shared, isCertain: isCertain) { needsFlush = true }
    }
}
