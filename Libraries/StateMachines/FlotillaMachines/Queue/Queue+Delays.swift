import DequeModule
import FlotillaMachine
import FlotillaWire

/// Delayed messages, which are not delivered before their due time. The leader keeps one timer, for the earliest due
/// time.
extension Queue {
    /// A delayed message, ordered by due time and then by message ID.
    struct Delayed: Comparable, Sendable {
        var due: LeaderTime
        var id: UInt64
        static func < (left: Delayed, right: Delayed) -> Bool { (left.due, left.id) < (right.due, right.id) }
    }

    private static let timer = "due"
    /// The maximum number of delayed messages that one timeout makes ready. If more are due, the timer fires again, so
    /// that the queue does not block the node's other clusters.
    static let dueAtOnce = 10_000

    /// Returns the due time for a delay of `milliseconds` after `time`, or `nil` if the delay is zero.
    static func due(_ milliseconds: UInt64, after time: LeaderTime) -> LeaderTime? {
        milliseconds == 0 ? nil : time.advanced(by: .milliseconds(Int64(clamping: milliseconds)))
    }

    /// Converts a delay to milliseconds, rounding up. A negative delay is zero, and the maximum is 10,000 years.
    package static func milliseconds(of delay: Duration) -> UInt64 {
        let (seconds, attoseconds) = min(max(delay, .zero), .seconds(315_360_000_000)).components
        let (milliseconds, rest) = attoseconds.quotientAndRemainder(dividingBy: 1_000_000_000_000_000)
        return UInt64(seconds * 1_000 + milliseconds + rest.signum())
    }

    mutating func delay(_ id: UInt64, until due: LeaderTime) {
        dueTimes[id] = due
        delayed.insert(inOrder: Delayed(due: due, id: id))
    }

    /// Adds a batch of messages to the sorted list of delayed messages. One merge is faster than inserting each message
    /// separately.
    mutating func delay(_ messages: [Delayed]) {
        for message in messages { dueTimes[message.id] = message.due }
        delayed.merge(messages.sorted())
    }

    mutating func endDelay(of id: UInt64) {
        guard let due = dueTimes.removeValue(forKey: id) else { return }
        delayed.remove(Delayed(due: due, id: id))
    }

    /// Makes up to `dueAtOnce` delayed messages ready for delivery, if their due time is at or before `time`.
    mutating func endDelays(at time: LeaderTime) {
        var due: [UInt64] = []
        while let next = delayed.first, next.due <= time, due.count < Self.dueAtOnce {
            delayed.removeFirst()
            dueTimes[next.id] = nil
            due.append(next.id)
        }
        ready.merge(due.sorted())
    }

    func setTimer(_ effects: inout Effects) {
        if let next = delayed.first {
            effects.setTimer(Self.timer, at: next.due)
        } else {
            effects.cancelTimer(Self.timer)
        }
    }
}
