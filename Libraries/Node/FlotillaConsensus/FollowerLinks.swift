import FlotillaWire

/// Flow control for the connections over which a leader sends entries to its followers. The connections are shared with
/// other clusters.
package protocol FollowerLinks {
    /// Returns how many bytes of entries may be sent to a follower now. The last entry sent may exceed this limit.
    ///
    /// - Parameter isProbe: Whether the leader is still probing for the index at which the follower's log matches.
    func allowance(for follower: ServerUID, isProbe: Bool) -> Int

    /// Called when the entries from `next` on cannot be sent because the follower's allowance is exhausted. The
    /// implementation must make the leader flush again when the connection has capacity.
    func waitForCapacity(for follower: ServerUID, next: LogIndex)
}

/// A `FollowerLinks` implementation that never limits how much is sent.
struct UnlimitedLinks: FollowerLinks {
    func allowance(for follower: ServerUID, isProbe: Bool) -> Int { .max }
    func waitForCapacity(for follower: ServerUID, next: LogIndex) {}
}
