import FlotillaWire

/// Counts majorities as `ClusterConfiguration.hasMajority` does, but without allocating memory.
///
/// Members go by their positions among a server's `peers`. The server itself comes last.
struct Quorum: Equatable, Sendable {
    /// A bit for each voter.
    private var voters: UInt16 = 0
    /// The bits of the two voters that share a seat; 0 if there are none.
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

    /// Whether the voters that agree have more than half of the seats.
    @inline(__always)
    func isMet(by agrees: (_ position: Int) -> Bool) -> Bool {
        var agreeing: UInt16 = 0
        for position in 0..<Int(positions) where agrees(position) { agreeing |= 1 &<< position }
        // Two that share a seat count as one, and one of them alone counts as none.
        let count = (agreeing & voters).nonzeroBitCount - (agreeing & sharing == 0 ? 0 : 1)
        return count > seats / 2
    }

    /// The highest index that a majority has reached. There are few members, so comparing each with each is faster than sorting.
    ///
    /// - Parameters:
    ///   - known: the result unless a majority has reached a higher index. Members at or below it cost no count.
    ///   - match: the last index at which a member's log durably matches the leader's.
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
    /// Whether the members that agree are a majority, with or without this server.
    @inline(__always)
    func isMajority(withSelf: Bool = true, _ agrees: (Peer) -> Bool) -> Bool {
        quorum.isMet { [peers] in $0 == peers.count ? withSelf : agrees(peers[$0]) }
    }

    /// Whether this server and the members that are up are a majority.
    package var seesMajority: Bool { isMajority(\.isUp) }
}
