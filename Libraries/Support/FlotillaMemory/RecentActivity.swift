/// Tells a user of a shared resource whether any other user is active, in constant time and space.
///
/// A busy user gives up some throughput only while another user benefits. A user therefore counts as active for just
/// 200 ms, so that occasional work does not restrain the other users permanently.
package struct RecentActivity: Sendable {
    private static var activeNanoseconds: UInt64 { 200_000_000 }

    private var lastUser = Int.min
    /// The time until which `lastUser` counts as active.
    private var lastUserEnd: UInt64 = 0
    /// The time until which any user other than `lastUser` counts as active.
    private var otherUsersEnd: UInt64 = 0

    package init() {}

    /// Records that `user` is active.
    ///
    /// - Parameter now: The time of a monotonic clock, in nanoseconds.
    package mutating func record(_ user: Int, at now: UInt64) {
        if user != lastUser { (lastUser, otherUsersEnd) = (user, lastUserEnd) }
        lastUserEnd = now &+ Self.activeNanoseconds
    }

    /// Returns whether a user other than `user` is active.
    package func hasUser(otherThan user: Int, at now: UInt64) -> Bool {
        now < (user == lastUser ? otherUsersEnd : lastUserEnd)
    }
}
