import FlotillaWire

/// What a leader knows about one follower's log, and what is in flight to it.
struct Progress: Hashable, Sendable {
    /// How the leader sends at the moment.
    private(set) var state: ReplicationState = .probe
    /// The next index to send: above `match`, and no further than the one after the end of the leader's log. While
    /// probing, only the follower's replies move it.
    private(set) var next: LogIndex
    /// The follower's log is known to match the leader's through this index, durably. Never falls within a term.
    private(set) var match: LogIndex = .zero
    /// The highest commit index that was sent.
    private(set) var sentCommit: LogIndex = .zero
    /// Whether a probe carries entries. It does not while the index at which the logs part is only a guess.
    private(set) var probeCarriesEntries = true
    /// Whether a probe is in flight.
    private(set) var isProbing = false
    /// Whether a message must be sent even if there is nothing to append.
    private(set) var isProbeDue = true
    /// Whether the follower must be asked if it has all that was sent.
    private(set) var isQuestionDue = false
    /// Whether it was asked since the last probe. Only then can a conflict mean that this probe was lost.
    private var wasAsked = false
    /// How often a reply was overdue since `match` has last risen.
    private var timeouts: UInt8 = 0
    /// The unanswered messages with entries. All their indexes are above `match`.
    private(set) var inFlight = MessagesInFlight()
    /// When the timeout for the next reply begins; `nil` when none is awaited.
    private(set) var awaitingSince: Instant?

    init(next: LogIndex) { self.next = next }

    /// How many entries were sent and are not known to be durable on the follower.
    var inFlightEntries: Int { inFlight.isEmpty ? 0 : max(0, inFlight.last - match) }

    /// The last index that the follower has if nothing was lost.
    var lastSent: LogIndex { max(inFlight.last, next.previous) }

    /// Whether the window allows another message. One message is always allowed.
    func hasCapacity(bytes: Int, entries: Int) -> Bool {
        inFlight.isEmpty || (inFlight.bytes < bytes && inFlightEntries < entries)
    }

    /// Whether a probe is due or has entries to carry, and none is in flight.
    func mayProbe(hasEntries: Bool) -> Bool { !isProbing && (isProbeDue || hasEntries) }

    /// Whether the follower has been sent entries that are committed, but not told so.
    func needsCommitNotice(through commit: LogIndex) -> Bool { sentCommit < min(commit, next.previous) }

    /// Whether there may be something to send.
    func needsMessage(last: LogIndex, commit: LogIndex) -> Bool {
        next <= last || state != .pipeline || needsCommitNotice(through: commit)
    }

    /// Starts over from what the follower has confirmed, because what was in flight may be lost with its connection.
    mutating func reset() {
        next = state == .pipeline ? match.next : max(next, match.next)
        timeouts = 0
        becomeProbe(carriesEntries: true)
    }

    /// Has a message sent soon, even if there is nothing to append.
    mutating func requestProbe() {
        if state == .snapshot { return }
        if awaitingSince == nil { reset() } else { isQuestionDue = true }
    }

    /// A reply is overdue. The entries may only be waiting on a full link, so the follower is asked, and they are not sent
    /// again. The timeout doubles with every second question, up to 16 times its length.
    mutating func timedOut(now: Instant) {
        isQuestionDue = true
        timeouts = min(timeouts + 1, 8)
        awaitingSince = now
    }

    /// How often the timeout has doubled.
    var doublings: UInt8 { timeouts / 2 }

    /// Returns to the shortest timeout.
    mutating func endBackOff() { timeouts = 0 }

    /// Records a question that was sent.
    mutating func asked() { (isQuestionDue, wasAsked) = (false, true) }

    /// Records a message that was sent.
    ///
    /// - Parameter through: its last index, or the one before `next` for a message without entries.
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

    /// Records a commit notice that was sent.
    mutating func sent(commit: LogIndex) { sentCommit = max(sentCommit, commit) }

    /// Handles a reply that the logs match through `index`. A late reply changes only how long the leader waits.
    ///
    /// - Parameter base: where the leader's log begins. A follower beyond it needs no snapshot any more, and is probed
    ///   again.
    /// - Returns: whether `match` has risen.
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

    /// Handles a reply that the logs differ after `shared`.
    ///
    /// - Parameters:
    ///   - shared: the highest index at which the logs may match.
    ///   - isCertain: whether they are known to match there.
    /// - Returns: whether anything changed. A later reply may have overtaken this one.
    mutating func conflict(shared: LogIndex, isCertain: Bool) -> Bool {
        let following = max(shared, match).next
        guard following < next || isProbing && wasAsked, state != .snapshot else { return false }
        next = min(next, following)
        becomeProbe(carriesEntries: isCertain || shared <= match)
        return true
    }

    /// Sends nothing more until the follower reports progress, or `reset` is called.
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

/// How a leader sends to a follower.
public enum ReplicationState: Hashable, Sendable {
    /// One message at a time, until the follower has said where the logs match.
    case probe
    /// Message after message without waiting for replies, as far as the window allows.
    case pipeline
    /// No entries: the follower needs a snapshot.
    case snapshot
}
