import Synchronization

/// Limits the total memory of the state machines that background jobs are restoring from snapshots. The size of a state
/// is not known in advance, so a job reports the size after each chunk, and fails if the state exceeds the budget.
package final class RestoreBudget: Sendable {
    /// A lower limit for one job: once its state exceeds `exemptBytes`, the job must leave `spareBytes` of the budget
    /// unused.
    package struct Limit: Sendable {
        fileprivate let spareBytes: Int
        fileprivate let exemptBytes: Int
    }

    /// The share of the memory budget that one restore job holds.
    package final class Claim: Sendable {
        private let budget: RestoreBudget
        private let fileBytes: Int
        private let limit: Limit?
        private let state = Mutex((bytes: 0, read: 0, lacking: Int?.none))

        package init(for fileBytes: Int, in budget: RestoreBudget, limit: Limit? = nil) {
            self.limit = limit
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
                let spare = limit.map { bytes > $0.exemptBytes ? $0.spareBytes : 0 } ?? 0
                if bytes <= budget.smallBytes || claimed + spare <= budget.free.load(ordering: .relaxed) { return true }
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

    /// Returns the limit for a job that may add only `bytes` to the memory that is in use now.
    package func limit(toAdding bytes: Int, above exemptBytes: Int) -> Limit {
        Limit(spareBytes: max(0, free.load(ordering: .relaxed) - claimedBytes - bytes), exemptBytes: exemptBytes)
    }
}
