import Synchronization

/// Limits the total memory of the state machines that background jobs are restoring from snapshots. The size of a state
/// is not known in advance, so a job reports the size after each chunk, and fails if the state exceeds the budget.
package final class RestoreBudget: Sendable {
    /// The share of the memory budget that one restore job holds.
    package final class Claim: Sendable {
        private let budget: RestoreBudget
        private let fileBytes: Int
        /// The part of the budget that this job must leave unused.
        private let spareBytes: Int
        private let state = Mutex((bytes: 0, read: 0, lacking: Int?.none))

        package init(for fileBytes: Int, in budget: RestoreBudget, spareBytes: Int = 0) {
            self.spareBytes = spareBytes
            self.budget = budget
            self.fileBytes = fileBytes
        }

        deinit { release() }

        package func release() {
            budget.claimed.subtract(state.withLock { exchange(&$0.bytes, with: 0) }, ordering: .relaxed)
        }

        /// The estimated memory that the whole state needs, if the state exceeded the budget; otherwise `nil`.
        package var lackingBytes: Int? { state.withLock { $0.lacking } }

        /// Increases the claim to `bytes`, after the job has read `count` more bytes of the snapshot.
        ///
        /// - Returns: whether the state still fits into the budget. A state of at most `smallBytes` always fits.
        package func grow(to bytes: Int, afterReading count: Int) -> Bool {
            state.withLock { state in
                let claimed = budget.claimed.add(bytes - state.bytes, ordering: .relaxed).newValue
                state.bytes = bytes
                state.read += count
                if bytes <= budget.smallBytes || claimed + spareBytes <= budget.free.load(ordering: .relaxed) {
                    return true
                }
                // Estimate the total size by assuming that the unread part of the file needs at least its own size in
                // memory.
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

    /// Sets the number of bytes that all restore jobs together may use.
    package func setFree(_ bytes: Int) { free.store(bytes, ordering: .relaxed) }

    /// Returns the part of the budget that a job must leave unused if it may add only `bytes` to the memory in use now.
    package func spareBytes(afterAdding bytes: Int) -> Int {
        max(0, free.load(ordering: .relaxed) - claimedBytes - bytes)
    }
}
