import FlotillaConsensus
import FlotillaWire

/// What a leader remembers during one term in order to heal its cluster.
struct Tenure {
    /// What a plan was made from.
    struct Basis: Equatable {
        var fleet: Int
        var configuration: LogIndex
    }

    /// How long a node gets no further member after one has stalled there, as a multiple of `patience`.
    private static let backOff = 10

    let term: Term
    private let since: Instant
    /// How long a new member may make no progress, and how long a new leader is left alone.
    private let patience: Duration
    private var isChosen = false
    private var settled: Basis?
    private var lastProgress: [ServerUID: Instant] = [:]
    private var avoidedUntil: [NodeName: Instant] = [:]

    init(term: Term, patience: Duration, now: Instant) {
        self.term = term
        self.patience = patience
        since = now
    }

    // MARK: Plans

    /// Whether planning again would find nothing to do.
    func isSettled(on basis: Basis) -> Bool { settled == basis }

    /// Notes that nothing is to do. That does not last while a node is avoided.
    mutating func settle(on basis: Basis, at now: Instant) {
        guard avoided(at: now).isEmpty else { return }
        settled = basis
        avoidedUntil = [:]
    }

    // MARK: Leadership

    /// An operator has chosen this leader, so it is not balanced away.
    mutating func choose() { isChosen = true }

    /// From when on it may be balanced away; `nil` for never.
    var balancingBegins: Instant? { isChosen ? nil : since + patience }

    // MARK: New members

    /// Takes the cluster's new members, and whether each gets on.
    mutating func observe(_ newcomers: [(uid: ServerUID, getsOn: Bool)], at now: Instant) {
        let times = newcomers.map { ($0.uid, $0.getsOn ? now : lastProgress[$0.uid] ?? now) }
        lastProgress = Dictionary(times, uniquingKeysWith: max)
    }

    func stalled(at now: Instant) -> Set<ServerUID> { Set(lastProgress.filter { $0.value + patience <= now }.keys) }

    mutating func avoid(_ node: NodeName, at now: Instant) { avoidedUntil[node] = now + patience * Self.backOff }

    func avoided(at now: Instant) -> Set<NodeName> { Set(avoidedUntil.filter { now < $0.value }.keys) }
}
