import Synchronization

/// The position that a call on another thread has reached. The event loop can read the position without waiting.
package struct CallProgress: ~Copyable, Sendable {
    private let storage = Atomic(0)

    package init() {}

    package var position: Int { storage.load(ordering: .relaxed) }

    package func advance(to position: Int) { storage.store(position, ordering: .relaxed) }
}
