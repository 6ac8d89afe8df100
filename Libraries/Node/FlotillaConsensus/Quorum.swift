import FlotillaWire

/// Determines majorities as `ClusterConfiguration.hasMajority` does, but without allocating memory.
///
/// Members are identified by their positions in `RaftServer.peers`. The local member has the position after the last
/// peer.
struct Quorum: Equatable, Sendable {
    /// A bit mask of the positions of the voters.
    private var voters: UInt16 = 0
    /// A bit mask of the two voters that share one vote while a member is being moved to another node: the old member
    /// and its replacement. Zero if no voters share a vote.
    private var sharing: UInt16 = 0
    private var seats: UInt8 = 0
    private var positions: UInt8 = 0

    init() {}

    init(_ configuration: ClusterConfiguration, seenBy own: ServerUID) {
        for uid in configuration.members.map(\.uid).filter({ $0 != own }) + [own] {
            if configuration.isVoter(uid) { voters |= 1 << positions }
            if configuration.sharedSeat?.involves(uid) == true { sharing |= 1 << positions }
            positions += 1
        }
        seats = UInt8(configuration.seats)
    }

    var voterCount: Int { voters.nonzeroBitCount }

    /// Whether the voters for which `agrees` returns `true` form a majority.
    @inline(__always)
    func isMet(by agrees: (_ position: Int) -> Bool) -> Bool {
        var agreeing: UInt16 = 0
        for position in 0..<Int(positions) where agrees(position) { agreeing |= 1 &<< position }
        // While a member is being moved, the old voter and its replacement count as one vote if both agree, and as no
        // vote if only one agrees.
        let count = (agreeing & voters).nonzeroBitCount - (agreeing & sharing == 0 ? 0 : 1)
        return count > seats / 2
    }

    /// Returns the highest index that a majority has replicated. A cluster has few members, so comparing all pairs is
    /// faster than sorting.
    ///
    /// - Parameters:
    ///   - known: A lower bound for the result. Match indexes at or below this bound are not tested.
    ///   - match: Returns the last index at which a member's log is durable and matches the leader's log.
    @inline(__always)
    func reached(atLeast known: LogIndex = .zero, match: (_ position: Int) -> LogIndex) -> LogIndex {
        var reached = known
        for position in 0..<Int(positions) {
            let candidate = match(position)
            if candidate > reached, isMet(by: { match($0) >= candidate }) { reached = candidate }
        }
        return reached
    }
}

extension RaftServer {
    /// Whether the peers for which `agrees` returns `true` form a majority. The local member is counted too if
    /// `withSelf` is `true`.
    @inline(__always)
    func isMajority(withSelf: Bool = true, _ agrees: (Peer) -> Bool) -> Bool {
        quorum.isMet { [peers] in $0 == peers.count ? withSelf : agrees(peers[$0]) }
    }

    /// Whether this member and its reachable peers form a majority.
    package var seesMajority: Bool { isMajority(\.isUp) }
}
