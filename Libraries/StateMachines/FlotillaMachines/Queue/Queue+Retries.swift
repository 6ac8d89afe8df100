import DequeModule
import FlotillaMachine
import FlotillaWire

/// Delayed redelivery of messages that a consumer returns to the queue. Requires version 3 of the state machine.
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
        var count = 0
        var waiting: [Delayed] = []
        for id in ids {
            guard let entry = entries[id], entry.holder == session else { continue }
            count += 1
            release(id)
            if !hasReachedDeliveryLimit(entry), let due = Self.due(delay.length(for: entry), after: context.time) {
                waiting.append(Delayed(due: due, id: id))
            } else {
                requeue(id)
            }
        }
        self.delay(waiting)
        return count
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
