import DequeModule
import FlotillaConsensus

/// The servers whose machines are slow and have entries left to apply.
struct SlowServers {
    /// In the order in which they go on. They have `isWaitingToApply` set.
    fileprivate var waiting = Deque<HostedServer>()
    /// When the first of them goes on; `nil` if none waits.
    fileprivate(set) var nextTurn: Instant?
    /// The last server that has applied its entries quickly, and when that was.
    fileprivate var lastQuick: (slot: Int, at: Instant)?
}

/// Slow machines take turns, so a turn of the node is short however many there are. While other servers have work,
/// they also leave half of the time to those.
extension Kernel {
    /// For how long a quick server counts as having work.
    private static let quickMemory = Duration.milliseconds(200)
    private static let longestRestNanoseconds: UInt64 = 10_000_000

    /// Decides when a server applies its next entries, after it has applied some.
    ///
    /// - Parameters:
    ///   - nanoseconds: how long that has taken.
    ///   - hasMore: whether it has more to apply.
    /// - Returns: whether it goes on in the next turn.
    func scheduleApplying(for server: HostedServer, after nanoseconds: UInt64, hasMore: Bool) -> Bool {
        guard nanoseconds >= ApplyPace.turnNanoseconds, server.pace.isSlowNow else {
            slowServers.lastQuick = (server.slot, now)
            return hasMore
        }
        let isShared = slowServers.lastQuick.map { $0.slot != server.slot && now < $0.at + Self.quickMemory } ?? false
        guard hasMore else { return false }
        let rest = isShared ? min(nanoseconds, Self.longestRestNanoseconds) : 0
        server.isWaitingToApply = true
        slowServers.waiting.append(server)
        // `now` is from before the machine has run.
        slowServers.nextTurn = now + .nanoseconds(rest > 0 ? nanoseconds + rest : 0)
        return false
    }

    /// Has the slow server go on whose turn it is.
    func wakeSlowServerIfDue() {
        guard let due = slowServers.nextTurn, due <= now, let server = slowServers.waiting.popFirst() else { return }
        server.isWaitingToApply = false
        markDirty(server)
        slowServers.nextTurn = slowServers.waiting.isEmpty ? nil : now
    }
}
