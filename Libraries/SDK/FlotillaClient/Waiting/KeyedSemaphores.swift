import Synchronization

/// Provides one semaphore for each key. A semaphore is freed when no task uses it any more.
package final class KeyedSemaphores<Key: Hashable & Sendable>: Sendable {
    private struct Entry { weak var semaphore: AsyncSemaphore? }

    private struct State {
        var entries: [Key: Entry] = [:]
        /// The size that the table of semaphores must reach before the entries of freed semaphores are removed again.
        var limit = 0
    }

    private let count: Int
    private let state = Mutex(State())

    /// Creates an empty set of semaphores.
    ///
    /// - Parameter count: The number of permits of each key's semaphore.
    package init(_ count: Int) { self.count = count }

    package subscript(key: Key) -> AsyncSemaphore {
        state.withLock { state in
            if let semaphore = state.entries[key]?.semaphore { return semaphore }
            if state.entries.count >= state.limit {
                state.entries = state.entries.filter { $0.value.semaphore != nil }
                state.limit = 2 * state.entries.count + 16
            }
            let semaphore = AsyncSemaphore(count)
            state.entries[key] = Entry(semaphore: semaphore)
            return semaphore
        }
    }
}
