import FlotillaWire

/// Finds calls into an application's code that run for too long.
///
/// The type counts ticks instead of reading a clock, so that time in which the process was suspended does not count.
package struct MachineCallWatch {
    package enum Finding: Equatable, Sendable {
        /// The call has been running for a second.
        case slow(MachineGate.RunningCall, ServerID)
        /// The call has blocked other clusters for the whole time limit.
        case overdue(MachineGate.RunningCall, ServerID)
    }

    /// The interval at which `tick()` must be called.
    package static let interval = Duration.milliseconds(100)
    private static let slowCall = Duration.seconds(1)
    /// How long a member's status reports a slow call after the call has returned.
    private static let reportingTime = Duration.seconds(300)

    private let gate: MachineGate
    private let limit: Duration
    private var now = Duration.zero
    private var firstSeen: [MachineGate.RunningCall: Duration] = [:]
    private var lastSlow: [ServerUID: Duration] = [:]

    package init(_ gate: MachineGate, limit: Duration) {
        self.gate = gate
        self.limit = limit
    }

    package mutating func tick() -> [Finding] {
        now += Self.interval
        firstSeen = Dictionary(gate.runningCalls.map { ($0, firstSeen[$0] ?? now) }, uniquingKeysWith: min)
        var findings: [Finding] = []
        for (call, start) in firstSeen where start < now {
            guard let member = gate.member(call.uid), member.isOfApplication || call.kind != .apply else { continue }
            let duration = now - start
            if duration == Self.slowCall { findings.append(.slow(call, member.id)) }
            if duration >= Self.slowCall {
                gate.setSlowCall(MachineGate.SlowCall(kind: call.kind, duration: duration), of: call.uid)
                lastSlow[call.uid] = now
            }
            if duration >= limit, call.blocksEventLoop, gate.memberCount > 1 {
                findings.append(.overdue(call, member.id))
            }
        }
        for (uid, time) in lastSlow where now - time >= Self.reportingTime {
            gate.setSlowCall(nil, of: uid)
            lastSlow[uid] = nil
        }
        return findings
    }
}
