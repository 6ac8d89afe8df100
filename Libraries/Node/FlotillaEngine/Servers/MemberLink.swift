import FlotillaWire

/// Another member of a local member's cluster, together with the node that hosts the other member.
package struct MemberLink {
    package internal(set) var uid: ServerUID
    /// The node that hosts the member, or `nil` if the node was removed from the fleet with `node forget`.
    package internal(set) var peer: Peer?
    package internal(set) var isVoter: Bool
}
