import DequeModule
import FlotillaMachine
import FlotillaWire
import NIOCore

/// A state machine that provides named locks with fencing tokens.
///
/// A client session requests a lock by making a *claim*. Claims acquire the lock in order of arrival, and a waiting
/// session is notified when its claim succeeds. A lock is released when its holder withdraws the claim or the holder's
/// session is closed or expires. Applications normally use `withLock`, `lead` and `holder(of:)` in the module
/// `Flotilla` instead of sending commands directly.
///
/// A client that is disconnected for too long may not know that its session has expired. Each grant therefore has a
/// *fencing token*, which is higher than the token of every earlier grant of that lock. A protected resource can reject
/// tokens that are lower than the highest token it has seen.
///
/// In version 0, a session has at most one claim on each lock, and a token is the log index of its grant. In version 1,
/// a session can make several claims with different tickets, each claim has a name, and tokens are at least
/// ``Settings/tokenFloor``.
public struct Locks: StateMachine {
    /// The maximum number of held and waiting lock requests in a cluster. The limit keeps snapshots small.
    package static let claimsMax = 10_000
    /// The maximum length in bytes of the name that describes the requester of a lock.
    package static let holderBytes = 128

    /// A session's request for a lock, which either holds the lock or waits for it.
    struct Claim: Sendable, Equatable {
        var session: SessionID
        var ticket: UInt64 = 0
        var name = ""
    }

    /// A lock that is currently held. Free locks are not stored.
    struct Lock: Sendable, Equatable {
        /// The holder's claim, followed by the waiting claims in order of arrival. Never empty.
        var claims: Deque<Claim>
        var token: LogIndex
        /// The log index at which the current holder acquired the lock.
        var since: LogIndex
    }

    var locks: [String: Lock] = [:]
    /// The number of held and waiting requests (claims) that each session has for each lock. Derived from `locks`.
    private var claimed: [SessionID: [String: Int]] = [:]
    private(set) var claimCount = 0
    /// A lower bound that every new fencing token must exceed. Holds the last token that was higher than the log index
    /// of its grant, or the floor from `raiseNumbers` if that is higher. Initially zero.
    var raisedToken = LogIndex.zero
    /// The lowest token to issue. Comes from the cluster's settings, so snapshots do not include it.
    var tokenFloor = LogIndex.zero

    /// The name under which nodes register this state machine: `locks`.
    public static var registryName: String { "locks" }
    public static var versions: ClosedRange<MachineVersion> { 0...1 }

    /// Creates a state in which all locks are free.
    public init() {}

    /// Creates a state in which all locks are free, using the token floor from the cluster's settings.
    ///
    /// Invalid settings are ignored, because version 0 accepted arbitrary bytes as settings.
    public init(configuration: MachineConfiguration) {
        tokenFloor = (try? Settings(wholePiece: configuration.settings))?.tokenFloor ?? .zero
    }

    // MARK: Commands

    public static func readCommand(
        from reader: inout WireReader, at version: MachineVersion
    ) throws(WireError) -> Command { try Command(from: &reader, at: version) }

    /// Adds or removes a claim of the session that sent the command.
    ///
    /// A command without a session receives `noSession`, because the cluster relies on sessions to detect failed
    /// holders.
    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Reply {
        guard let session = context.session else { return .noSession }
        switch command {
        case .acquire(let lock): return add(Claim(session: session), to: lock, at: context, &effects)
        case .claim(let lock, let ticket, let name):
            return add(Claim(session: session, ticket: ticket, name: name), to: lock, at: context, &effects)
        case .release(let lock): return release(lock, by: session, ticket: 0, at: context, &effects)
        case .withdraw(let lock, let ticket): return release(lock, by: session, ticket: ticket, at: context, &effects)
        }
    }

    /// Grants the lock to `claim`, or queues the claim. For an existing claim, only returns the current status, so that
    /// a client can repeat its request if a message may have been lost.
    private mutating func add(
        _ claim: Claim, to name: String, at context: ApplyContext, _ effects: inout Effects
    ) -> Reply {
        if let reply = locks[name]?.standing(of: claim) { return reply }
        guard claimCount < Self.claimsMax else { return .full }
        count(claim, to: name)
        effects.monitor(claim.session)
        if locks[name] == nil { locks[name] = grant([claim], at: context) } else { locks[name]?.claims.append(claim) }
        return locks[name]?.standing(of: claim) ?? .full
    }

    mutating func count(_ claim: Claim, to name: String) {
        claimCount += 1
        claimed[claim.session, default: [:]][name, default: 0] += 1
    }

    /// Issues a fencing token and returns a lock that is held by the first of `claims`.
    private mutating func grant(_ claims: Deque<Claim>, at context: ApplyContext) -> Lock {
        let token = context.machineVersion > 0 ? max(context.index, raisedToken.next, tokenFloor) : context.index
        if token > context.index { raisedToken = token }
        return Lock(claims: claims, token: token, since: context.index)
    }

    private mutating func release(
        _ name: String, by session: SessionID, ticket: UInt64, at context: ApplyContext, _ effects: inout Effects
    ) -> Reply {
        let had = leave(name, session, at: context, &effects) { $0 == ticket }
        if claimed[session] == nil { effects.demonitor(session) }
        return had ? .released : .notHeld
    }

    /// Removes the session's claims on a lock whose tickets satisfy `isMeant`. If the holder's claim is removed, grants
    /// the lock to the next claim.
    ///
    /// - Returns: Whether any claim was removed.
    private mutating func leave(
        _ name: String, _ session: SessionID, at context: ApplyContext, _ effects: inout Effects,
        tickets isMeant: (UInt64) -> Bool
    ) -> Bool {
        // Take the lock out of the dictionary, so that its claims are changed in place.
        guard let own = claimed[session]?[name], var lock = locks.removeValue(forKey: name) else { return false }
        let holder = lock.claims.first
        let removed = lock.removeClaims(of: session, among: own, tickets: isMeant)
        claimCount -= removed
        claimed[session]?[name] = own > removed ? own - removed : nil
        if claimed[session]?.isEmpty == true { claimed[session] = nil }
        if lock.claims.first == holder {
            locks[name] = lock
        } else if !lock.claims.isEmpty {
            let next = grant(lock.claims, at: context)
            locks[name] = next
            tellHolder(of: name, next, &effects)
        }
        return removed > 0
    }

    private func tellHolder(of name: String, _ lock: Lock, _ effects: inout Effects) {
        let holder = lock.claims[0]
        effects.send(
            Granted(lock: name, token: lock.token, ticket: holder.ticket, index: lock.since), to: holder.session)
    }

    // MARK: Session expiry and leader changes

    /// Removes all claims of a session that was closed or has expired.
    public mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
        guard case .down(let session, _) = event else { return }
        for name in claimed[session, default: [:]].keys.sorted() {
            _ = leave(name, session, at: context, &effects) { _ in true }
        }
    }

    /// Makes all future fencing tokens higher than `floor`.
    ///
    /// Has no effect in version 0, where a token is always the log index of its grant.
    public mutating func raiseNumbers(to floor: UInt64, at context: ApplyContext) {
        if context.machineVersion > 0 { raisedToken = max(raisedToken, LogIndex(floor)) }
    }

    /// On a new leader, monitors all sessions with claims and notifies every holder again, because the previous
    /// leader's messages may have been lost.
    public func entered(_ role: MachineRole, effects: inout Effects) {
        guard role == .leader else { return }
        for (name, lock) in locks.sorted(by: { $0.key < $1.key }) {
            for claim in lock.claims { effects.monitor(claim.session) }
            tellHolder(of: name, lock, &effects)
        }
    }

    // MARK: Memory use

    /// The estimated memory use in bytes, assuming that every claim has lock and holder names of the maximum length.
    public var estimatedMemoryBytes: Int? { claimCount * 1_024 }

    /// Returns `true` only for a request for a free lock.
    ///
    /// Clients that hold or wait for a lock repeat their requests, so requests for a held lock must be accepted even
    /// when a node is low on memory or disk space.
    public func mayGrow(_ command: Command) -> Bool {
        switch command {
        case .acquire(let lock), .claim(let lock, _, _): locks[lock] == nil
        case .release, .withdraw: false
        }
    }

    // MARK: Queries

    /// Returns the holder of a lock, or the state machine version that the cluster runs.
    public func answer(_ query: Query, at context: QueryContext) -> Answer {
        if query == .version { return .version(context.machineVersion) }
        guard let lock = locks[query.lock] else { return .free }
        let holder = lock.claims[0]
        let sessions = Set(lock.claims.map(\.session))
        return .owned(by: holder.session, lock.token, waiting: sessions.count - 1, name: holder.name)
    }

    /// The number of held locks and the number of waiting claims.
    public var overview: [NamedValue] {
        [
            NamedValue("locks_owned", UInt64(locks.count)),
            NamedValue("locks_waiting", UInt64(claimCount - locks.count)),
        ]
    }
}

extension Locks.Lock {
    /// Removes the claims of `session` whose tickets satisfy `isMeant`, and returns their number.
    ///
    /// - Parameter count: how many claims the session has. The search ends after the last of them, so a holder's
    ///   release does not depend on the number of waiters.
    fileprivate mutating func removeClaims(
        of session: SessionID, among count: Int, tickets isMeant: (UInt64) -> Bool
    ) -> Int {
        var (end, unseen) = (0, count)
        while unseen > 0, end < claims.count {
            if claims[end].session == session { unseen -= 1 }
            end += 1
        }
        let kept: [Locks.Claim] = claims[..<end].filter { $0.session != session || !isMeant($0.ticket) }
        claims.removeFirst(end)
        claims.prepend(contentsOf: kept)
        return end - kept.count
    }

    /// Returns `granted` or `waiting` for an existing claim on this lock, or `nil` if the claim does not exist.
    fileprivate func standing(of claim: Locks.Claim) -> Locks.Reply? {
        claims.firstIndex { $0.session == claim.session && $0.ticket == claim.ticket }
            .map { $0 == 0 ? .granted(token) : .waiting(ahead: $0) }
    }
}
