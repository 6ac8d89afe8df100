import FlotillaWire

/// Records which session held which lock, as far as a cluster's replies prove it. The periods are ranges of log
/// indexes, so clocks don't matter.
package final class LockHolds {
    private struct Hold {
        var session: UInt64
        /// The index of the entry that granted the lock, which is also the fencing token.
        var token: LogIndex
        /// The last log index at which the session is known to have held the lock.
        var last: LogIndex
    }

    private var holds: [String: [Hold]] = [:]

    package init() {}

    /// Records that a session held a lock from log index `token`, where the lock was granted, through log index `last`.
    ///
    /// - Throws: `Violation` if another session held the lock at any index in that range.
    package func note(
        _ lock: String, heldBy session: UInt64, from token: LogIndex, through last: LogIndex
    ) throws(Violation) {
        var known = holds[lock] ?? []
        if let other = known.first(where: { $0.session != session && $0.token <= last && token <= $0.last }) {
            throw Violation(
                .mutualExclusion,
                "session \(session) has lock \(lock) from entry \(token) through \(last), and session "
                    + "\(other.session) has it from \(other.token) through \(other.last)")
        }
        if let position = known.firstIndex(where: { $0.session == session && $0.token == token }) {
            known[position].last = max(known[position].last, last)
        } else {
            known.append(Hold(session: session, token: token, last: last))
        }
        holds[lock] = known
    }
}
