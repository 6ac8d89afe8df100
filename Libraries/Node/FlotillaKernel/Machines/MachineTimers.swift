import FlotillaConsensus
import FlotillaMachine
import HeapModule

/// The timers that a machine has set. Setting, cancelling and firing one take a time that is logarithmic in their number.
struct MachineTimers {
    /// Those that fire after a while, by the steady clock.
    private var steady = TimerHeap()
    /// Those that fire at a time of the log.
    private var logged = TimerHeap()
    /// The latest reading of the log's clock. It says when the next of `logged` is checked.
    private var reading: ClockReading?
    /// When the first timer is due.
    private(set) var next: Instant?

    /// Sets a timer by the steady clock, or cancels it.
    mutating func set(_ name: String, at instant: Instant?) {
        logged.set(name, nil)
        steady.set(name, instant?.nanoseconds)
        findNext()
    }

    /// Sets a timer for a time of the log, whose clock shows `logTime` now.
    mutating func set(_ name: String, at time: LeaderTime, while logTime: LeaderTime, _ now: Instant) {
        steady.set(name, nil)
        logged.set(name, time.nanosecondsSince1970)
        move(to: logTime, at: now)
    }

    /// Whether the log's clock has gained so much on the steady one that timers for log times would be late.
    func isLate(at logTime: LeaderTime, _ now: Instant) -> Bool {
        guard logged.first != nil, let reading else { return false }
        return logTime.nanosecondsSince1970 > reading.expected(at: now) + ClockReading.tolerance
    }

    /// Takes a new reading of the log's clock.
    mutating func move(to logTime: LeaderTime, at now: Instant) {
        reading = ClockReading(logTime.nanosecondsSince1970, at: now)
        findNext()
    }

    /// Has timers that are due checked again later.
    mutating func hold(until instant: Instant) { next = instant }

    /// Removes and returns the timers that fire by now, in the order of log time.
    mutating func removeDue(_ now: Instant, _ logTime: LeaderTime) -> [String] {
        let time = logTime.nanosecondsSince1970
        var fired = logged.remove(through: time)
        for timer in steady.remove(through: now.nanoseconds) {
            fired.append(TimerHeap.Timer(time: time - min(time, now.nanoseconds - timer.time), name: timer.name))
        }
        move(to: logTime, at: now)
        return fired.sorted().map(\.name)
    }

    /// If the log's clock is slower than the steady one, the first check of a timer comes too early. Each further check
    /// comes after the time that is left, which is at most half as much.
    private mutating func findNext() {
        next = steady.first.map { Instant(nanoseconds: $0) }
        guard let time = logged.first, let reading else { return }
        let due = reading.instant + .nanoseconds(Int64(clamping: time - min(time, reading.time)))
        next = min(next ?? due, due)
    }
}

/// Named times, of which the earliest is at hand.
private struct TimerHeap {
    struct Timer: Comparable {
        var time: UInt64
        var name: String

        static func < (left: Timer, right: Timer) -> Bool {
            left.time != right.time ? left.time < right.time : left.name < right.name
        }
    }

    private var times: [String: UInt64] = [:]
    /// Also has timers that were cancelled or set again: never as its first, and never as more than half.
    private var heap = Heap<Timer>()

    var first: UInt64? { heap.min?.time }

    /// - Parameter time: `nil` cancels the timer.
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
            // A dictionary does not shrink by itself, and a walk through it takes as long as it once was.
            times = Dictionary(uniqueKeysWithValues: times.lazy.map { ($0.key, $0.value) })
            heap = Heap(times.lazy.map { Timer(time: $0.value, name: $0.key) })
        }
        while let timer = heap.min, times[timer.name] != timer.time { _ = heap.popMin() }
    }
}
