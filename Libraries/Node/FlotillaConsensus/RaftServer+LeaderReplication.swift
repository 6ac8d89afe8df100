import FlotillaWire

// The leader's side of replication (section 5.3). It is optimistic and pipelined: the leader sends on without waiting
// for replies.
extension RaftServer {
    /// Leader: reserves the next `count` indexes of the log for proposals.
    ///
    /// The caller must encode the entries with this server's term, the first at the returned index, and append them to
    /// the log in memory and on disk with `logEpoch`.
    public mutating func propose(count: Int) -> Result<LogIndex, ProposalRefusal> {
        precondition(count > 0, "a proposal of \(count) entries")
        guard role == .leader else { return .failure(.notLeader(leader: leader)) }
        if let transferTarget { return .failure(.transferring(to: transferTarget)) }
        // It could not tell the clients what became of a new entry, since another server will lead by then.
        if isRetiring { return .failure(.retiring) }
        if endIndex != nil { return .failure(.ending) }
        let first = lastIndex.next
        logTerms.append(count: count, term: term)
        needsFlush = true
        return .success(first)
    }

    /// Sends a follower the entries that it lacks, as far as its window allows, and the commit index.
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

    /// Asks whether a follower has all that was sent, by a message without entries. It arrives behind them, so a conflict
    /// shows that some were dropped.
    @inline(never)
    private mutating func ask(_ position: Int, actions: inout Actions) {
        let last = peers[position].progress.lastSent
        guard let lastTerm = logTerms.term(at: last) else { return offerSnapshot(to: position, actions: &actions) }
        peers[position].progress.asked()
        let question = AppendEntries(
            term: term, previousIndex: last, previousTerm: lastTerm, commitIndex: commitIndex, count: 0)
        actions.append(.send(.appendEntries(question), to: peers[position].uid))
    }

    /// The follower needs entries that are no longer in the log, so it needs a snapshot (section 7). It is sent nothing
    /// else until it has one, or the caller reports that the transfer has ended.
    private mutating func offerSnapshot(to position: Int, actions: inout Actions) {
        peers[position].progress.awaitSnapshot()
        actions.append(.sendSnapshot(to: peers[position].uid))
    }

    private mutating func sendProbe(
        to position: Int, log: some LogExtents, links: some FollowerLinks, now: Instant, actions: inout Actions
    ) {
        let next = peers[position].progress.next
        guard next > logTerms.baseIndex else { return offerSnapshot(to: position, actions: &actions) }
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

    /// Sends the next entries, as many as fit into one message.
    ///
    /// - Returns: their size; `nil` if they are no longer in the log, or must be read from disk first.
    @discardableResult
    private mutating func sendEntries(
        to position: Int, atMost allowance: Int, log: some LogExtents, now: Instant, actions: inout Actions
    ) -> Int? {
        let next = peers[position].progress.next
        guard next > logTerms.baseIndex else {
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
        // The terms before the base are gone, so this log can't serve the follower.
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
        // A correct follower acknowledges only what this leader has sent.
        guard index <= lastIndex else { return }
        if peers[position].progress.matched(index, now: now, base: logTerms.baseIndex) {
            countCommitted(actions: &actions)
            continueTransfer(now: now, actions: &actions)
        }
        // Usually there is nothing left to send.
        if peers[position].progress.needsMessage(last: lastIndex, commit: commitIndex) { needsFlush = true }
    }

    /// Goes back to the last index at which the logs may match. Terms never fall within a log, so all entries here with
    /// later terms than the follower has there can be skipped at once. The logs do match where index and term are
    /// equal.
    private mutating func conflicted(probe: LogIndex, probeTerm: Term, at position: Int) {
        guard probe >= peers[position].progress.match else { return }
        let shared = logTerms.lastIndex(notAfter: probe, termAtMost: probeTerm)
        let isCertain = shared == probe && logTerms.term(at: shared) == probeTerm
        if peers[position].progress.conflict(shared: shared, isCertain: isCertain) { needsFlush = true }
    }
}
