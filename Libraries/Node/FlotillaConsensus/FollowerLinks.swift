import FlotillaWire

/// The connections over which a leader sends entries. Other clusters share them.
package protocol FollowerLinks {
    /// How many bytes of entries a follower may be sent now. The last entry may exceed that.
    ///
    /// - Parameter isProbe: whether the follower has not accepted a message yet.
    func allowance(for follower: ServerUID, isProbe: Bool) -> Int

    /// The allowance is used up, and the entries from `next` on are to be sent. The caller has the leader flush again when there is room.
    func waitForCapacity(for follower: ServerUID, next: LogIndex)
}

/// Connections that take everything.
struct UnlimitedLinks: FollowerLinks {
    func allowance(for follower: ServerUID, isProbe: Bool) -> Int { .max }
    func waitForCapacity(for follower: ServerUID, next: LogIndex) {}
}
