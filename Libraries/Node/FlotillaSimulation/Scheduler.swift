import HeapModule

/// The event queue and clock of a simulation.
///
/// Time is virtual: the clock jumps to the time of the next event. Events with the same time run in the order in which
/// they were scheduled, so a run is deterministic.
package final class Scheduler {
    private struct Planned: Comparable {
        var time: UInt64
        var sequence: UInt64
        var body: () -> Void

        static func < (left: Planned, right: Planned) -> Bool {
            left.time != right.time ? left.time < right.time : left.sequence < right.sequence
        }
        static func == (left: Planned, right: Planned) -> Bool { left.sequence == right.sequence }
    }

    private var planned = Heap<Planned>()
    private var sequence: UInt64 = 0
    /// The current virtual time, in nanoseconds since the start of the simulation.
    package private(set) var now: UInt64 = 0
    /// The number of events that have run.
    package private(set) var happened: UInt64 = 0

    /// Creates an empty scheduler at time 0.
    package init() {}

    /// Schedules an event for `time`, or for now if that time has passed.
    package func at(_ time: UInt64, _ body: @escaping () -> Void) {
        sequence += 1
        planned.insert(Planned(time: max(time, now), sequence: sequence, body: body))
    }

    /// Schedules an event for `delay` nanoseconds from now.
    package func after(_ delay: UInt64, _ body: @escaping () -> Void) { at(now + delay, body) }

    /// Drops all scheduled events at the end of a simulation, to release the objects that their closures retain.
    package func forgetAll() { planned = Heap() }

    /// Advances the clock to the next event or to `limit`, whichever is earlier. Runs no event.
    package func skip(to limit: UInt64) { now = max(now, min(limit, planned.min?.time ?? limit)) }

    /// Runs the next event, unless it is due after `limit`.
    ///
    /// - Returns: whether an event ran.
    package func step(until limit: UInt64 = .max) -> Bool {
        guard let next = planned.min, next.time <= limit else { return false }
        planned.removeMin()
        now = next.time
        happened += 1
        next.body()
        return true
    }
}
