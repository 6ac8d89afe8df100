import FlotillaMachine
import FlotillaWire

/// Ends delays and takes, and expires messages and deduplication keys. The leader keeps one timer for all of these.
extension Queue {
    private static let timer = "due"
    /// The maximum number of messages that one timeout or one purge command changes, so that the queue does not block
    /// the node's other clusters. If more are due, the timer fires again.
    static let changesAtOnce = 10_000
    /// How long the timer waits after an expiry, so that one log entry covers all expiries of that time.
    private static let expiryDelay = Duration.seconds(1)

    /// Returns the due time for a delay of `milliseconds` after `time`, or `nil` if the delay is zero.
    static func due(_ milliseconds: UInt64, after time: LeaderTime) -> LeaderTime? {
        milliseconds == 0 ? nil : time.advanced(byMilliseconds: milliseconds)
    }

    /// Converts a delay to milliseconds, rounding up. A negative delay is zero, and the maximum is 10,000 years.
    package static func milliseconds(of delay: Duration) -> UInt64 {
        let (seconds, attoseconds) = min(max(delay, .zero), .seconds(315_360_000_000)).components
        let (milliseconds, rest) = attoseconds.quotientAndRemainder(dividingBy: 1_000_000_000_000_000)
        return UInt64(seconds * 1_000 + milliseconds + rest.signum())
    }

    /// Whether the queue has no deduplication window, and remembers more keys than it should.
    var hasSurplusKeys: Bool { options.deduplicationMilliseconds == 0 && keys.count > Settings.keysKept }

    func expiry(of key: Keys.Record) -> LeaderTime? {
        Self.due(options.deduplicationMilliseconds, after: max(key.time, upgradedAt))
    }

    private func expiry(of entry: Entry) -> LeaderTime? {
        Self.due(options.maximumAgeMilliseconds, after: max(entry.enqueuedAt, upgradedAt))
    }

    /// When the timer must fire next.
    var nextTimeout: LeaderTime? {
        var next = messages.deadlines.isEmpty ? nil : messages.deadlines.first?.rank
        func consider(expiry: LeaderTime?) {
            if let time = expiry?.advanced(by: Self.expiryDelay) { next = min(next ?? time, time) }
        }
        if options.maximumAgeMilliseconds > 0 { consider(expiry: messages.oldest.flatMap { expiry(of: $0.entry) }) }
        if options.deduplicationMilliseconds > 0 { consider(expiry: keys.oldest.flatMap { expiry(of: $0) }) }
        if hasSurplusKeys { consider(expiry: .zero) }
        return next
    }

    func setTimer(_ effects: inout Effects) {
        if let next = nextTimeout { effects.setTimer(Self.timer, at: next) } else { effects.cancelTimer(Self.timer) }
    }

    mutating func timeOut(at time: LeaderTime) {
        endDeadlines(at: time, limit: Self.changesAtOnce)
        for _ in 0..<Self.changesAtOnce {
            guard let (id, entry) = messages.oldest, let expiry = expiry(of: entry), expiry <= time else { break }
            delete(id, entry)
            tallies.expired &+= 1
        }
        for _ in 0..<Self.changesAtOnce {
            guard let key = keys.oldest, expiry(of: key).map({ $0 <= time }) ?? hasSurplusKeys else { break }
            keys.forget(key.key)
        }
    }

    /// Ends up to `limit` delays and takes whose due time is at or before `time`.
    mutating func endDeadlines(at time: LeaderTime, limit: Int) {
        for due in messages.deadlines.members(through: Ranked(time, .max), limit: limit) {
            guard let entry = messages[due.id] else { continue }
            let wasTaken = entry.state == .taken(until: due.rank)
            move(due.id, entry, to: wasTaken ? stateOnReturn(of: entry) : .ready(since: messages.clock))
        }
    }
}
