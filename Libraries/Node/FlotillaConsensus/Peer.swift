import FlotillaWire

/// The state that a `RaftServer` keeps about another member of its cluster.
struct Peer: Hashable, Sendable {
    /// The peer's member ID.
    let uid: ServerUID
    /// Whether the peer is a voter in the latest configuration.
    var isVoter: Bool
    /// Whether the connection to the peer's node works in both directions.
    var isUp: Bool
    /// On a leader: whether the peer has acknowledged this leader's current term since the connection to the peer was
    /// established.
    var isHeard = false
    /// On a pre-candidate or candidate: whether the peer has granted the current pre-vote or vote request.
    var hasGranted = false
    /// Whether the peer's vote counts in the local member's latest election. `RaftServer.passGate` can restrict which
    /// votes count.
    var isInElectorate = true
    /// The last term in which the peer voted for the local member.
    var lastVoteTerm = Term.zero
    /// On a leader: the state of log replication to the peer.
    var progress: Progress
}

/// A read-only summary of a member's view of one of its peers.
package struct PeerOverview: Hashable, Sendable {
    /// The peer's member ID.
    package var uid: ServerUID
    /// Whether the peer is a voter.
    package var isVoter: Bool
    /// Whether the connection to the peer's node is up.
    package var isUp: Bool
    /// Whether the peer has acknowledged this leader since the connection to the peer was established.
    package var isHeard: Bool
    /// How the leader currently replicates to the peer.
    package var state: ReplicationState
    /// The highest index through which the peer's log is known to be durable and to match the leader's log.
    package var match: LogIndex
    /// The next index to send.
    package var next: LogIndex
    /// How many entries are in flight.
    package var inFlightEntries: Int
    /// How many bytes of entries are in flight.
    package var inFlightBytes: Int
}
