import FlotillaClient
import FlotillaWire
import Synchronization

/// Lets all `answers(to:)` of one client and cluster share one waiting query. One of them waits in the node for the next
/// entry. The others wait here, where they take none of the client's slots.
final class SharedWait: Sendable {
    private struct State {
        /// The index of the last answer to the waiting query.
        var index = LogIndex.zero
        var hasLookout = false
        var waiters: [Int: Signal] = [:]
        var lastWaiter = 0
        /// How often the waiting query has failed for good.
        var failures = 0
    }

    private let state = Mutex(State())

    /// Waits until there may be an entry after an index, or nobody else waits for one.
    ///
    /// - Returns: whether the caller is the one who waits in the node. It must call `end` then.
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

    /// This waiter may have been woken to take over.
    private func leave(_ number: Int) {
        let next = state.withLock { state in
            state.waiters[number] = nil
            return state.hasLookout ? nil : state.waiters.values.first
        }
        next?.raise()
    }

    /// - Parameter hasFailed: whether all should ask for themselves, since the cluster may be gone.
    func end(at index: LogIndex, hasFailed: Bool) {
        let woken = state.withLock { state in
            let concernsAll = index != state.index || hasFailed
            // The index falls if a shrink has cut the log.
            state.index = index
            state.hasLookout = false
            if hasFailed { state.failures += 1 }
            return Array(state.waiters.values.prefix(concernsAll ? .max : 1))
        }
        for signal in woken { signal.raise() }
    }
}
