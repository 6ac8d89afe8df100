import FlotillaMachine
import FlotillaWire

/// Returns messages from workers to the queue.
extension Queue {
    /// How long a message that was given back waits for its redelivery.
    enum RetryDelay {
        /// An exponential backoff based on the message's delivery count.
        case backoff
        case milliseconds(UInt64)
    }

    /// Returns the messages in `ids` to the queue if the command's session holds them, and returns the number of such
    /// messages. A message that has reached the delivery limit becomes a dead letter immediately.
    mutating func giveBack(_ ids: [UInt64], after delay: RetryDelay, at context: ApplyContext) -> Int {
        guard let session = context.session else { return 0 }
        return ids.count { id in
            guard let entry = messages[id], entry.holder == session else { return false }
            move(id, entry, to: stateOnReturn(of: entry, due: Self.due(delay.length(for: entry), after: context.time)))
            return true
        }
    }

    /// Returns the state of a message that a worker has not settled.
    ///
    /// - Parameter due: The earliest time of the redelivery, or `nil` for no delay.
    func stateOnReturn(of entry: Entry, due: LeaderTime? = nil) -> Entry.State {
        guard entry.countedDeliveries < settings.deliveriesMax else { return .dead }
        return due.map { .delayed(until: $0) } ?? .ready(since: messages.clock)
    }
}

extension Queue.RetryDelay {
    // All members must compute the same delays, so changing these values requires a new version.
    private static let firstBackoffMilliseconds: UInt64 = 1_000
    private static let backoffMillisecondsMax: UInt64 = 300_000

    /// Returns the delay of a message in milliseconds.
    fileprivate func length(for entry: Queue.Entry) -> UInt64 {
        if case .milliseconds(let milliseconds) = self { return milliseconds }
        // The upper bound keeps the shift from overflowing.
        let doublings = min(max(entry.countedDeliveries, 1) - 1, 32)
        return min(Self.firstBackoffMilliseconds << doublings, Self.backoffMillisecondsMax)
    }
}
