/// A semaphore with shares of different sizes. It limits how many tests run at the same time.
package actor WeightedSemaphore {
    /// The capacity that is currently not acquired. Invariant: every waiting share is larger than `free`.
    private var free: Int
    private var waiting: [(share: Int, continuation: CheckedContinuation<Void, Never>)] = []

    package init(capacity: Int) { free = capacity }

    /// The number of callers that are suspended in `acquire(_:)`.
    package var waitingCount: Int { waiting.count }

    /// Waits until a share of the capacity is free, and takes that share. A small share may overtake a large share,
    /// which is harmless because the number of tests is finite.
    package func acquire(_ share: Int) async {
        await withCheckedContinuation { continuation in
            waiting.append((share, continuation))
            admit()
        }
    }

    /// Returns a share that `acquire(_:)` has taken.
    package func release(_ share: Int) {
        free += share
        admit()
    }

    private func admit() {
        while let index = waiting.firstIndex(where: { $0.share <= free }) {
            let next = waiting.remove(at: index)
            free -= next.share
            next.continuation.resume()
        }
    }
}
