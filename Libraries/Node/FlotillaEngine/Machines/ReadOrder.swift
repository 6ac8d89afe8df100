import DequeModule

/// Releases the results of concurrent reads in the order in which the reads began.
struct ReadOrder<Result> {
    private enum Slot {
        case running
        case finished(Result)
        /// The read has failed or will be repeated later, so later reads do not wait for it.
        case abandoned
    }

    private var slots = Deque<Slot>()
    /// The ticket of the first slot.
    private var first = 0

    /// Registers a read, and returns its ticket.
    mutating func begin() -> Int {
        slots.append(.running)
        return first + slots.count - 1
    }

    /// Stores the result of a read. The result of an abandoned read is released without waiting for other reads.
    mutating func finish(_ ticket: Int, with result: Result) {
        guard ticket < first else { return slots[ticket - first] = .finished(result) }
        slots.prepend(.finished(result))
        first -= 1
    }

    mutating func abandon(_ ticket: Int) { if ticket >= first { slots[ticket - first] = .abandoned } }

    /// Removes and returns the next result, unless an earlier read is still running.
    mutating func next() -> Result? {
        while let slot = slots.first {
            if case .running = slot { return nil }
            slots.removeFirst()
            first += 1
            if case .finished(let result) = slot { return result }
        }
        return nil
    }
}
