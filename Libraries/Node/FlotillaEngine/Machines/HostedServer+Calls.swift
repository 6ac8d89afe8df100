import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Passes calls into an application's state machine through the node's `MachineGate`.
extension HostedServer {
    /// Whether the state machine is supplied by the application instead of being built in, and must therefore be
    /// expected to trap.
    var mayTrap: Bool { gate != nil }

    /// Runs `body`, and attributes a crash or a delay in `body` to this member.
    @inline(__always)
    func call<Value, Failure>(
        _ kind: MachineCall, _ body: (HostedMachine) throws(Failure) -> Value
    ) throws(Failure) -> Value {
        let isOutermost = gate?.enter(kind, of: uid) ?? false
        defer { if isOutermost { gate?.leave() } }
        return try body(machine)
    }

    var estimatedMemoryBytes: Int? { call(.statistics) { $0.estimatedMemoryBytes } }

    var hasComparableSnapshots: Bool { call(.statistics) { $0.hasComparableSnapshots } }

    /// The state machine's own metrics.
    package func machineValues(wallClock: UInt64) -> [NamedValue] {
        let now = LeaderTime(nanosecondsSince1970: max(wallClock, logClock.newestEntry))
        return call(.statistics) { $0.overview + $0.ages(at: now) }
    }

    func freezeState() -> StateSnapshot? { call(.freeze) { $0.freeze() } }
}
