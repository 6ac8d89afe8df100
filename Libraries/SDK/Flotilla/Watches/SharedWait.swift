import FlotillaClient
import FlotillaWire
import Synchronization

/// Lets all `answers(to:)` sequences of one client and cluster share a single long-polling query.
///
/// One sequence, the *lookout*, waits on the node for the next log entry. The other sequences wait locally, where they
/// do not count towards the client's limit of operations in flight.
final class SharedWait: Sendable {
    private struct State {
        /// The log index at which the long-polling query last returned.
        var index = LogIndex.zero
        var hasLookout = false
        var waiters: [Int: Signal] = [:]
        var lastWaiter = 0
        /// The number of times that the long-polling query has failed with a permanent error.
        var failures = 0
    }

    private let state = Mutex(State())

    /// Waits until the log may have an entry after `index`, or until no other caller is long-polling the node.
    ///
    /// - Returns: `true` if the caller must now long-poll the node, and call `end` afterwards.
    func begin(after index: LogIndex) async throws -> Bool {
        let signal = Signal()
        let (number, failures) = state.withLock { state in
            state.lastWaiter += 1
            state.waiters[state.lastWaiter] = signal
            return (state.lastWaiter, state.failures)
        }
        defer { leave(number) }
        while true {
            let isLookout: Bool? = state.withLock { state in
                if state.index > index || state.failures > failures { return false }
                return exchange(&state.hasLookout, with: true) ? nil : true
            }
            if let isLookout { return isLookout }
            guard await signal.wait() else { throw CancellationError() }
        }
    }

    /// Removes a waiter. If no caller is long-polling, wakes another waiter, because the removed waiter may have been
    /// woken to take over the polling.
    private func leave(_ number: Int) {
        let next = state.withLock { state in
            state.waiters[number] = nil
            return state.hasLookout ? nil : state.waiters.values.first
        }
        next?.raise()
    }

    /// Records that the long-polling query has returned at `index`. Wakes all waiters if the index changed, and
    /// otherwise one waiter to take over the polling.
    ///
    /// - Parameter hasFailed: Whether the query failed. All waiters then send their own query, because the cluster may
    ///   have been deleted.
    func end(at index: LogIndex, hasFailed: Bool) {
        let woken = state.withLock { state in
            let concernsAll = index != state.index || hasFailed
            // Accept a lower index too, because a recovery with `server shrink` can truncate the log.
            state.index = index
            state.hasLookout = false
            if hasFailed { state.failures += 1 }
            return Array(state.waiters.values.prefix(concernsAll ? .max : 1))
        }
        for signal in woken { signal.raise() }
    }
}
