import FlotillaWire

/// Another member of a local member's cluster, together with the node that hosts the other member.
struct MemberLink {
    var uid: ServerUID
    /// The node that hosts the member, or `nil` if the node was removed from the fleet with `node forget`.
    var peer: Peer?
    var isVoter: Bool
}
