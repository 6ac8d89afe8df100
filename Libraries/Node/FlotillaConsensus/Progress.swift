import FlotillaWire

/// A leader's record of one follower's replication progress and of the messages in flight to that follower.
struct Progress: Hashable, Sendable {
    /// How the leader currently replicates to the follower.
    private(set) var state: ReplicationState = .probe
    /// The next index to send. Always greater than `match`, and at most the leader's last index plus one. In the
    /// `probe` state, sending does not advance this index; only the follower's replies change it.
    private(set) var next: LogIndex
    /// The highest index through which the follower's log is known to be durable and to match the leader's log. Never
    /// decreases within a term.
    private(set) var match: LogIndex = .zero
    /// The highest commit index that the leader has sent to the follower.
    private(set) var sentCommit: LogIndex = .zero
    /// Whether the next probe may carry entries. `false` while the index at which the two logs diverge is only a guess.
    private(set) var probeCarriesEntries = true
    /// Whether a probe is in flight.
    private(set) var isProbing = false
    /// Whether a probe must be sent even if there are no entries to send.
    private(set) var isProbeDue = true
    /// Whether the leader must send an empty `AppendEntries` to check that the follower has received all entries sent
    /// so far.
    private(set) var isQuestionDue = false
    /// Whether the leader has sent an empty `AppendEntries` to check what the follower has received, since replication
    /// last entered the `probe` state. A conflict reply can mean that the probe was lost only if this flag is set.
    private var wasAsked = false
    /// The number of times that a reply was overdue since `match` last increased.
    private var timeouts: UInt8 = 0
    /// The unacknowledged messages with entries. The last index of each message is greater than `match`.
    private(set) var inFlight = MessagesInFlight()
    /// The start of the timeout for the follower's next reply, or `nil` if no reply is expected.
    private(set) var awaitingSince: Instant?

    init(next: LogIndex) { self.next = next }

    /// How many entries were sent and are not known to be durable on the follower.
    var inFlightEntries: Int { inFlight.isEmpty ? 0 : max(0, inFlight.last - match) }

    /// The last index that was sent to the follower. The follower's log reaches this index unless a message was lost.
    var lastSent: LogIndex { max(inFlight.last, next.previous) }

    /// Whether another message may be sent without exceeding the limits on unacknowledged bytes and entries. A message
    /// is always allowed if none is in flight.
    func hasCapacity(bytes: Int, entries: Int) -> Bool {
        inFlight.isEmpty || (inFlight.bytes < bytes && inFlightEntries < entries)
    }

    /// Whether a probe may be sent now: no probe is in flight, and either a probe is due or there are entries to send.
    func mayProbe(hasEntries: Bool) -> Bool { !isProbing && (isProbeDue || hasEntries) }

    /// Whether the follower has been sent entries that are now committed, but has not yet been sent a commit index that
    /// covers them.
    func needsCommitNotice(through commit: LogIndex) -> Bool { sentCommit < min(commit, next.previous) }

    /// Whether the leader may have entries, a probe or a commit notice to send to the follower.
    func needsMessage(last: LogIndex, commit: LogIndex) -> Bool {
        next <= last || state != .pipeline || needsCommitNotice(through: commit)
    }

    /// Restarts replication in the `probe` state, because the messages in flight may have been lost with the
    /// connection. Pipelined entries that the follower has not acknowledged are sent again.
    mutating func reset() {
        next = state == .pipeline ? match.next : max(next, match.next)
        timeouts = 0
        becomeProbe(carriesEntries: true)
    }

    /// Schedules a message to the follower, even if there are no entries to send. Does nothing while the follower waits
    /// for a snapshot.
    mutating func requestProbe() {
        if state == .snapshot { return }
        if awaitingSince == nil { reset() } else { isQuestionDue = true }
    }

    /// Handles an overdue reply by scheduling an empty `AppendEntries` that checks what the follower has received. The
    /// entries are not sent again, because they may only be queued on a congested connection.
    ///
    /// The timeout doubles after every second expiry, up to 16 times its initial length.
    mutating func timedOut(now: Instant) {
        isQuestionDue = true
        timeouts = min(timeouts + 1, 8)
        awaitingSince = now
    }

    /// The number of times that exponential backoff has doubled the reply timeout.
    var doublings: UInt8 { timeouts / 2 }

    /// Resets the reply timeout to its initial length.
    mutating func endBackOff() { timeouts = 0 }

    /// Records that the empty `AppendEntries` requested by `isQuestionDue` has been sent.
    mutating func asked() { (isQuestionDue, wasAsked) = (false, true) }

    /// Records that an `AppendEntries` message was sent.
    ///
    /// - Parameter through: The index of the message's last entry, or the index before `next` if the message has no
    ///   entries.
    mutating func sent(through: LogIndex, bytes: Int, commit: LogIndex, now: Instant) {
        if through >= next { inFlight.append(through: through, bytes: bytes) }
        switch state {
        case .probe: isProbing = true
        case .pipeline: next = through.next
        case .snapshot: preconditionFailure("entries for a follower that waits for a snapshot")
        }
        isProbeDue = false
        sentCommit = max(sentCommit, commit)
        if awaitingSince == nil { awaitingSince = now }
    }

    /// Records that the leader has sent the commit index `commit` to the follower.
    mutating func sent(commit: LogIndex) { sentCommit = max(sentCommit, commit) }

    /// Handles a reply that the follower's log matches through `index`. An outdated reply affects only the reply
    /// timeout.
    ///
    /// - Parameter base: The last compacted index of the leader's log. A follower that has reached this index no longer
    ///   needs a snapshot, and is probed again.
    /// - Returns: Whether `match` has increased.
    mutating func matched(_ index: LogIndex, now: Instant, base: LogIndex) -> Bool {
        let isProgress = index > match
        if isProgress || inFlight.isEmpty { timeouts = 0 }
        match = max(match, index)
        inFlight.remove(through: match)
        if state == .snapshot {
            next = max(next, match.next)
            if next > base { becomeProbe(carriesEntries: true) }
            return isProgress
        }
        if state == .probe, isProbing, index >= next.previous {
            next = max(inFlight.last, index).next
            state = .pipeline
            isProbing = false
        } else {
            next = max(next, match.next)
        }
        awaitingSince = isProbing || !inFlight.isEmpty ? now : nil
        return isProgress
    }

    /// Handles a reply that the follower's log diverges from the leader's log after `shared`.
    ///
    /// - Parameters:
    ///   - shared: The highest index at which the logs may match.
    ///   - isCertain: Whether the logs are known to match at `shared`.
    /// - Returns: Whether the state changed. The result is `false` for a reply that a later reply has superseded.
    mutating func conflict(shared: LogIndex, isCertain: Bool) -> Bool {
        let following = max(shared, match).next
        guard following < next || isProbing && wasAsked, state != .snapshot else { return false }
        next = min(next, following)
        becomeProbe(carriesEntries: isCertain || shared <= match)
        return true
    }

    /// Enters the `snapshot` state, in which no entries are sent until the follower reports progress or `reset` is
    /// called.
    mutating func awaitSnapshot() {
        becomeProbe(carriesEntries: true)
        isProbeDue = false
        state = .snapshot
    }

    private mutating func becomeProbe(carriesEntries: Bool) {
        state = .probe
        isProbing = false
        isProbeDue = true
        (isQuestionDue, wasAsked) = (false, false)
        probeCarriesEntries = carriesEntries
        inFlight = MessagesInFlight()
        awaitingSince = nil
    }
}

/// The mode in which a leader replicates its log to a follower.
package enum ReplicationState: Hashable, Sendable {
    /// The leader sends one message at a time, until a reply shows where the follower's log matches.
    case probe
    /// The leader sends messages without waiting for replies, up to the limits on unacknowledged bytes and entries.
    case pipeline
    /// The leader sends no entries, because the follower needs a snapshot.
    case snapshot
}
