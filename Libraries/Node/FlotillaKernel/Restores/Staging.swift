import FlotillaConsensus
import FlotillaWire

/// The state of a member that a restore has created, until that member is an ordinary member.
///
/// The member is its cluster's only member and a non-voter, so it never becomes leader, and has no timers or effects.
final class Staging {
    /// How long the member outlives the connection of its client, which may reconnect.
    private static let reconnectTime = Duration.seconds(10)
    /// How long the member waits for the next request on an open connection, because the client's host may have failed.
    private static let idleTime = Duration.seconds(600)

    let mayUseReserve: Bool
    /// Whether the member is still hidden, but no other cluster can be created with its name.
    var holdsName = false
    var receivedBytes = 0
    /// The decision that the node is carrying out.
    var attempt: RestoreAttempt?
    var waiters = WaitList<Void>()
    private var client: LinkID?
    private var requestedAt: Instant
    private var connectedAt: Instant

    init(mayUseReserve: Bool, at now: Instant) {
        (self.mayUseReserve, requestedAt, connectedAt) = (mayUseReserve, now, now)
    }

    func noteRequest(on link: LinkID, at now: Instant) { (client, requestedAt, connectedAt) = (link, now, now) }

    /// Returns whether the client has gone without a decision that the node must finish.
    func isAbandoned(at now: Instant, isOpen: (LinkID) -> Bool) -> Bool {
        if client.map(isOpen) == true { connectedAt = now }
        return attempt?.decision.members == nil
            && (connectedAt + Self.reconnectTime <= now || requestedAt + Self.idleTime <= now)
    }
}

/// The progress of a `RestoreDecision` since the node received it, or since the node started.
struct RestoreAttempt {
    /// The steps before the node asks other nodes. Each value names the event that the node waits for.
    enum Step: Comparable { case durableLog, savedDecision, catalogue, otherNodes }

    /// How long after a decision the node may request the deletion. An operator who was told that the outcome is unknown
    /// may keep using the old cluster, which must not be deleted hours later.
    private static let deletionTime = Duration.seconds(20)

    let decision: RestoreDecision
    /// A random number that identifies the responses to this attempt.
    let number: UInt64
    var step: Step
    private let deletionDeadline: Instant
    /// When the node next asks who has the name, or `nil` while it waits for the responses.
    private var nextInquiry: Instant?
    /// When the node learned that the old cluster can no longer commit.
    private(set) var deletedAt: Instant?

    /// - Parameter isRecovered: Whether the decision is from before the node's start. The node then only finds out whether
    ///   the old cluster was deleted.
    init(_ decision: RestoreDecision, number: UInt64, isRecovered: Bool, at now: Instant) {
        (self.decision, self.number, nextInquiry) = (decision, number, now)
        step = isRecovered ? .otherNodes : .durableLog
        deletionDeadline = isRecovered ? now : now + Self.deletionTime
    }

    /// Whether the decision must survive a restart. Without an old cluster, activation itself is the point of decision.
    var needsSaving: Bool { decision.members != nil && (decision.replaced != nil || decision.isFrozen) }

    func mayDelete(at now: Instant) -> Bool { now < deletionDeadline }

    /// Returns whether an inquiry is due, and if so records that one is open.
    mutating func beginInquiry(at now: Instant) -> Bool {
        guard step == .otherNodes, let nextInquiry, nextInquiry <= now else { return false }
        self.nextInquiry = nil
        return true
    }

    mutating func endInquiry(at now: Instant) { nextInquiry = now + .milliseconds(mayDelete(at: now) ? 20 : 250) }

    mutating func noteDeletion(at now: Instant) { deletedAt = deletedAt ?? now }

    /// Returns whether no old cluster can commit, and all its leases have run out.
    func isNameClear(at now: Instant) -> Bool {
        guard let replaced = decision.replaced else { return true }
        return deletedAt.map { $0 + .milliseconds(replaced.pauseMilliseconds) <= now } ?? false
    }
}

extension HostedServer {
    /// Whether the member is being uploaded, and must be deleted instead of using the node's reserve.
    var sparesReserve: Bool { fleet.staging.map { !$0.mayUseReserve && $0.attempt == nil } ?? false }

    /// Whether the member is its cluster's only member and a non-voter, which is true only during a restore.
    var isWaitingForRestore: Bool {
        let members = core.configuration.members
        return members.count == 1 && members[0].uid == uid && !members[0].isVoter
    }
}
