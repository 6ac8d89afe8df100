import Synchronization

/// A semaphore for each key, for as long as somebody uses it.
package final class KeyedSemaphores<Key: Hashable & Sendable>: Sendable {
    private struct Entry { weak var semaphore: AsyncSemaphore? }

    private struct State {
        var entries: [Key: Entry] = [:]
        /// With so many entries, the unused ones are removed.
        var limit = 0
    }

    private let count: Int
    private let state = Mutex(State())

    /// - Parameter count: how many tasks may work at a time for each key.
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
