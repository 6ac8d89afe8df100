import Synchronization

/// Limits the memory for the states that background jobs restore from snapshots. The size of a state is not known in
/// advance, so a job reports the size after each chunk, and fails if the state exceeds the budget.
package final class RestoreBudget: Sendable {
    /// What one job has taken.
    package final class Claim: Sendable {
        private let budget: RestoreBudget
        private let fileBytes: Int
        private let state = Mutex((bytes: 0, read: 0, lacking: Int?.none))

        package init(for fileBytes: Int, in budget: RestoreBudget) {
            self.budget = budget
            self.fileBytes = fileBytes
        }

        deinit { release() }

        package func release() {
            budget.claimed.subtract(state.withLock { exchange(&$0.bytes, with: 0) }, ordering: .relaxed)
        }

        /// About how much the whole state needs, if it did not fit.
        package var lackingBytes: Int? { state.withLock { $0.lacking } }

        /// - Returns: whether the state still fits. A small one always does.
        package func grow(to bytes: Int, afterReading count: Int) -> Bool {
            state.withLock { state in
                let claimed = budget.claimed.add(bytes - state.bytes, ordering: .relaxed).newValue
                state.bytes = bytes
                state.read += count
                if bytes <= budget.smallBytes || claimed <= budget.free.load(ordering: .relaxed) { return true }
                // The rest takes at least as much memory as it has bytes in the file.
                state.lacking = bytes + max(0, fileBytes - state.read)
                budget.claimed.subtract(exchange(&state.bytes, with: 0), ordering: .relaxed)
                return false
            }
        }
    }

    private let smallBytes: Int
    private let free = Atomic(0)
    private let claimed = Atomic(0)

    package init(smallBytes: Int) { self.smallBytes = smallBytes }

    package var claimedBytes: Int { claimed.load(ordering: .relaxed) }

    /// Sets what all claims together may take.
    package func setFree(_ bytes: Int) { free.store(bytes, ordering: .relaxed) }
}
