import CFlotilla
import FlotillaWire

/// Finds calls into an application's code that run for too long.
///
/// The type counts ticks instead of reading a clock, so that time in which the process was suspended does not count. Time
/// in which a background call waits for a processor does not count towards the limit either.
package struct MachineCallWatch {
    package enum Finding: Equatable, Sendable {
        /// The call has been running for a second.
        case slow(MachineGate.RunningCall, ServerID)
        /// The call has blocked other clusters for the whole time limit.
        case overdue(MachineGate.RunningCall, ServerID)
        /// A command or a query on this worker thread has reached the time limit.
        case overdueJob(thread: UInt64)
        /// A background call has not used a processor for `blockedCall`.
        case blocked
    }

    /// How long a thread has used a processor, and how long it has waited for one.
    package typealias ThreadTimes = (running: Duration, waiting: Duration)

    private struct Observation {
        let start: Duration
        /// The times of the call's thread at the first tick, and at the last tick.
        var times: (first: ThreadTimes, last: ThreadTimes)?
        var lastProgress: Duration
        var isOverdue = false
    }

    /// The interval at which `tick()` must be called.
    package static let interval = Duration.milliseconds(100)
    package static let blockedCall = Duration.seconds(10)
    private static let slowCall = Duration.seconds(1)
    /// How long a member's status reports a slow call after the call has returned.
    private static let reportingTime = Duration.seconds(300)

    private let gate: MachineGate
    private let limit: Duration
    private let times: (UInt64) -> ThreadTimes?
    private var now = Duration.zero
    private var calls: [MachineGate.RunningCall: Observation] = [:]
    private var lastSlow: [ServerUID: Duration] = [:]

    package init(_ gate: MachineGate, limit: Duration, times: @escaping (UInt64) -> ThreadTimes? = Self.systemTimes) {
        (self.gate, self.limit, self.times) = (gate, limit, times)
    }

    /// Returns `nil` if the system does not report the times.
    package static func systemTimes(of thread: UInt64) -> ThreadTimes? {
        var (running, waiting): (UInt64, UInt64) = (0, 0)
        return flotilla_thread_times(thread, &running, &waiting) ? (.nanoseconds(running), .nanoseconds(waiting)) : nil
    }

    package mutating func tick() -> [Finding] {
        now += Self.interval
        var findings: [Finding] = []
        let earlier = exchange(&calls, with: [:])
        for call in gate.runningCalls {
            var observation = earlier[call] ?? Observation(start: now, lastProgress: now)
            if observation.start < now {
                if !call.blocksEventLoop { findings += observeThread(of: call, &observation) }
                findings += report(call, after: now - observation.start)
            }
            calls[call] = observation
        }
        for (uid, time) in lastSlow where now - time >= Self.reportingTime {
            gate.setSlowCall(nil, of: uid)
            lastSlow[uid] = nil
        }
        return findings
    }

    private func observeThread(of call: MachineGate.RunningCall, _ seen: inout Observation) -> [Finding] {
        let current = times(call.thread)
        if current == nil || current?.running != seen.times?.last.running { seen.lastProgress = now }
        if let current { seen.times = (seen.times?.first ?? current, current) }
        var findings: [Finding] = now - seen.lastProgress >= Self.blockedCall ? [.blocked] : []
        let waited = seen.times.map { $0.last.waiting - $0.first.waiting } ?? .zero
        if call.kind == .apply || call.kind == .query, !seen.isOverdue, now - seen.start - waited >= limit {
            seen.isOverdue = true
            findings.append(.overdueJob(thread: call.thread))
        }
        return findings
    }

    private mutating func report(_ call: MachineGate.RunningCall, after duration: Duration) -> [Finding] {
        guard let member = gate.member(call.uid), member.isOfApplication || call.kind != .apply else { return [] }
        if duration >= Self.slowCall {
            gate.setSlowCall(MachineGate.SlowCall(kind: call.kind, duration: duration), of: call.uid)
            lastSlow[call.uid] = now
        }
        let isOverdue = duration >= limit && call.blocksEventLoop && gate.memberCount > 1
        return (duration == Self.slowCall ? [.slow(call, member.id)] : [])
            + (isOverdue ? [.overdue(call, member.id)] : [])
    }
}
