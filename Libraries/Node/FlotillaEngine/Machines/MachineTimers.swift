import FlotillaConsensus
import FlotillaMachine
import HeapModule

/// The timers that a state machine has set. Setting, cancelling or firing a timer takes logarithmic time.
struct MachineTimers {
    /// The timers that fire after a duration, measured by the monotonic clock.
    private var steady = TimerHeap()
    /// The timers that fire at an absolute time of the log clock, which supplies the timestamps of log entries.
    private var logged = TimerHeap()
    /// The latest reading of the log clock, which is used to estimate the monotonic time at which the first timer in
    /// `logged` is due.
    private var reading: ClockReading?
    /// The monotonic time at which the earliest timer is due, or `nil` if no timer is set.
    private(set) var next: Instant?

    /// Sets the timer `name` to fire at a monotonic time, or cancels the timer if `instant` is `nil`.
    mutating func set(_ name: String, at instant: Instant?) {
        logged.set(name, nil)
        steady.set(name, instant?.nanoseconds)
        findNext()
    }

    /// Sets the timer `name` to fire when the log clock reaches `time`. `logTime` is the log clock's value at `now`.
    mutating func set(_ name: String, at time: LeaderTime, while logTime: LeaderTime, _ now: Instant) {
        steady.set(name, nil)
        logged.set(name, time.nanosecondsSince1970)
        move(to: logTime, at: now)
    }

    /// Returns whether the log clock has advanced so much faster than the monotonic clock since the last reading that
    /// the timers in `logged` would fire late.
    func isLate(at logTime: LeaderTime, _ now: Instant) -> Bool {
        guard logged.first != nil, let reading else { return false }
        return logTime.nanosecondsSince1970 > reading.expected(at: now) + ClockReading.tolerance
    }

    /// Records a new reading of the log clock, and recomputes when the next timer is due.
    mutating func move(to logTime: LeaderTime, at now: Instant) {
        reading = ClockReading(logTime.nanosecondsSince1970, at: now)
        findNext()
    }

    /// Postpones the next check for due timers until `instant`.
    mutating func hold(until instant: Instant) { next = instant }

    /// Removes the timers that are due, and returns their names in the order of their due times on the log clock.
    mutating func removeDue(_ now: Instant, _ logTime: LeaderTime) -> [String] {
        let time = logTime.nanosecondsSince1970
        var fired = logged.remove(through: time)
        for timer in steady.remove(through: now.nanoseconds) {
            fired.append(TimerHeap.Timer(time: time - min(time, now.nanoseconds - timer.time), name: timer.name))
        }
        move(to: logTime, at: now)
        return fired.sorted().map(\.name)
    }

    /// Computes `next`. If the log clock runs slower than the monotonic clock, a timer is first checked too early. Each
    /// further check is scheduled after the remaining time, which at least halves with each check.
    private mutating func findNext() {
        next = steady.first.map { Instant(nanoseconds: $0) }
        guard let time = logged.first, let reading else { return }
        let due = reading.instant + .nanoseconds(Int64(clamping: time - min(time, reading.time)))
        next = min(next ?? due, due)
    }
}

/// A set of named timers with fast access to the earliest timer.
private struct TimerHeap {
    struct Timer: Comparable {
        var time: UInt64
        var name: String

        static func < (left: Timer, right: Timer) -> Bool {
            left.time != right.time ? left.time < right.time : left.name < right.name
        }
    }

    private var times: [String: UInt64] = [:]
    /// The timers, ordered by time. The heap also contains stale entries for timers that were cancelled or reset. The
    /// minimum is never stale, and at most half of the entries are stale.
    private var heap = Heap<Timer>()

    var first: UInt64? { heap.min?.time }

    /// Sets or cancels the timer `name`.
    ///
    /// - Parameter time: The time at which the timer fires, or `nil` to cancel the timer.
    mutating func set(_ name: String, _ time: UInt64?) {
        guard times[name] != time else { return }
        times[name] = time
        if let time { heap.insert(Timer(time: time, name: name)) }
        dropStale()
    }

    mutating func remove(through end: UInt64) -> [Timer] {
        var taken: [Timer] = []
        while let timer = heap.min, timer.time <= end {
            taken.append(timer)
            set(timer.name, nil)
        }
        return taken
    }

    private mutating func dropStale() {
        if times.isEmpty {
            self = TimerHeap()
        } else if heap.count > 2 * times.count {
            // Rebuild the dictionary too, because a dictionary never shrinks its storage, and iteration takes time
            // proportional to its largest past size.
            times = Dictionary(uniqueKeysWithValues: times.lazy.map { ($0.key, $0.value) })
            heap = Heap(times.lazy.map { Timer(time: $0.value, name: $0.key) })
        }
        while let timer = heap.min, times[timer.name] != timer.time { _ = heap.popMin() }
    }
}
