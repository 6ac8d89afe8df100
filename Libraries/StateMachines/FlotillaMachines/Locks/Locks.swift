import FlotillaMachine
import FlotillaWire
import NIOCore

/// Named locks. A client's session holds a lock, or waits for it behind others and is told when it is its turn. A lock is
/// free again when its holder releases it, or when the holder's session ends. The module `Flotilla` has the calls for it:
/// `withLock`, `lead` and `holder(of:)`.
///
/// A client that was cut off for too long does not know that its session has ended. So each grant has a *fencing token*,
/// which is higher than that of every earlier grant. A resource can reject tokens below the highest that it has seen.
///
/// In version 0, a session has one claim to a lock, and a token is the index of its grant. From version 1 on, a session
/// tells its claims apart by tickets, a claim has a name, and tokens are not below the floor in the `Settings`.
public struct Locks: StateMachine {
    /// How many claims there may be, so that a snapshot of all of them is a small one.
    package static let claimsMax = 10_000
    /// The longest name of a claim in bytes.
    package static let holderBytes = 128

    /// Somebody who holds a lock or waits for it.
    struct Claim: Sendable, Equatable {
        var session: SessionID
        var ticket: UInt64 = 0
        var name = ""
    }

    /// A lock that is held. There is no record of a free one.
    struct Lock: Sendable, Equatable {
        /// The holder, and behind it those who wait, in the order in which they came. Never empty.
        var claims: [Claim]
        var token: LogIndex
        /// The index of the grant.
        var since: LogIndex
    }

    var locks: [String: Lock] = [:]
    /// How many claims each session has to each lock, as follows from `locks`.
    private var claimed: [SessionID: [String: Int]] = [:]
    private(set) var claimCount = 0
    /// The last token that was above the index of its grant; zero if there was none.
    var raisedToken = LogIndex.zero
    /// From the settings, and so no part of a snapshot.
    var tokenFloor = LogIndex.zero

    public static var registryName: String { "locks" }
    public static var versions: ClosedRange<MachineVersion> { 0...1 }

    /// All locks are free.
    public init() {}

    /// All locks are free. Bytes that are no `Settings` are ignored, as version 0 ignores all.
    public init(configuration: MachineConfiguration) {
        tokenFloor = (try? Settings(wholePiece: configuration.settings))?.tokenFloor ?? .zero
    }

    // MARK: Commands

    public static func readCommand(
        from reader: inout WireReader, at version: MachineVersion
    ) throws(WireError) -> Command { try Command(from: &reader, at: version) }

    /// Only a session can hold a lock: without one, nobody could tell that the holder is gone.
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

    /// Grants a lock, or puts a claim in line. A claim that is there already is told how it stands, so a client can ask
    /// again when a message may be lost.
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

    /// A lock that the first of these claims holds from now on.
    private mutating func grant(_ claims: [Claim], at context: ApplyContext) -> Lock {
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

    /// Removes the claims of a session to a lock that have certain tickets.
    ///
    /// - Returns: whether there were any.
    private mutating func leave(
        _ name: String, _ session: SessionID, at context: ApplyContext, _ effects: inout Effects,
        tickets isMeant: (UInt64) -> Bool
    ) -> Bool {
        guard let lock = locks[name], let own = claimed[session]?[name] else { return false }
        let rest = lock.claims.filter { $0.session != session || !isMeant($0.ticket) }
        let removed = lock.claims.count - rest.count
        claimCount -= removed
        claimed[session]?[name] = own > removed ? own - removed : nil
        if claimed[session]?.isEmpty == true { claimed[session] = nil }
        if rest.isEmpty {
            locks[name] = nil
        } else if rest.first == lock.claims.first {
            locks[name]?.claims = rest
        } else {
            let next = grant(rest, at: context)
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

    // MARK: Sessions that end, leaders that change

    /// A session that has ended leaves all its locks.
    public mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
        guard case .down(let session, _) = event else { return }
        for name in claimed[session, default: [:]].keys.sorted() {
            _ = leave(name, session, at: context, &effects) { _ in true }
        }
    }

    /// Raises the next token. Version 0 has no tokens but the indexes of grants.
    public mutating func raiseNumbers(to floor: UInt64, at context: ApplyContext) {
        if context.machineVersion > 0 { raisedToken = max(raisedToken, LogIndex(floor)) }
    }

    /// Monitors the sessions, and tells the holders again: the previous leader's messages may be lost.
    public func entered(_ role: MachineRole, effects: inout Effects) {
        guard role == .leader else { return }
        for (name, lock) in locks.sorted(by: { $0.key < $1.key }) {
            for claim in lock.claims { effects.monitor(claim.session) }
            tellHolder(of: name, lock, &effects)
        }
    }

    // MARK: Room

    /// Each claim counts with the longest names.
    public var estimatedMemoryBytes: Int? { claimCount * 1_024 }

    /// Claims of free locks do. Holders and waiters repeat their claims, which must not fail.
    public func mayGrow(_ command: Command) -> Bool {
        switch command {
        case .acquire(let lock), .claim(let lock, _, _): locks[lock] == nil
        case .release, .withdraw: false
        }
    }

    // MARK: Queries

    /// Says who holds a lock, or which version the cluster runs.
    public func answer(_ query: Query, at context: QueryContext) -> Answer {
        if query == .version { return .version(context.machineVersion) }
        guard let lock = locks[query.lock] else { return .free }
        let holder = lock.claims[0]
        let sessions = Set(lock.claims.map(\.session))
        return .owned(by: holder.session, lock.token, waiting: sessions.count - 1, name: holder.name)
    }

    /// How many locks are held, and how many claims wait.
    public var overview: [NamedValue] {
        [
            NamedValue("locks_owned", UInt64(locks.count)),
            NamedValue("locks_waiting", UInt64(claimCount - locks.count)),
        ]
    }
}

extension Locks.Lock {
    /// What a claim is told that holds the lock or waits for it; `nil` for any other.
    fileprivate func standing(of claim: Locks.Claim) -> Locks.Reply? {
        claims.firstIndex { $0.session == claim.session && $0.ticket == claim.ticket }
            .map { $0 == 0 ? .granted(token) : .waiting(ahead: $0) }
    }
}
