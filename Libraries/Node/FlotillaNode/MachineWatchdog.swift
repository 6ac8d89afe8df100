import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire
import Logging

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// A thread that logs slow calls into an application's code, and exits the process if a call blocks other clusters for
/// too long.
final class MachineWatchdog: Sendable {
    private let isStopping: Monitor<Bool>
    private let thread: DedicatedThread

    init(_ gate: MachineGate, limit: Duration, logger: Logger) {
        let isStopping = Monitor(false)
        self.isStopping = isStopping
        thread = DedicatedThread(name: "flotilla-calls") {
            var watch = MachineCallWatch(gate, limit: limit)
            let interval = MachineCallWatch.interval.wholeNanoseconds
            while !isStopping.wait(nanoseconds: interval, until: { $0 }, then: { $0 }) {
                for finding in watch.tick() {
                    switch finding {
                    case .slow(let call, let member): logger.warning("\(Self.warning(about: call, of: member))")
                    case .overdue(let call, let member):
                        gate.recordOverdue(call)
                        Self.exit(Self.reasonToExit(call, of: member, limit: limit), logger)
                    }
                }
            }
        }
    }

    /// Blocks until the thread has exited. Call this method once.
    func stop() {
        isStopping.withLock { $0 = true }
        thread.join()
    }

    /// Ends the process because of code that does not return.
    static func exit(_ reason: String, _ logger: Logger) -> Never {
        logger.critical("the process exits, because \(reason)")
        // Skip the exit handlers, because the blocked code may hold a lock that they need.
        _exit(70)
    }

    private static func warning(about call: MachineGate.RunningCall, of member: ServerID) -> String {
        let effect = call.blocksEventLoop ? ", and blocks all clusters on this node" : ""
        return "a call into the state machine of \(member) has been running for a second (\(call.kind))\(effect). "
            + call.kind.remedy
    }

    private static func reasonToExit(_ call: MachineGate.RunningCall, of member: ServerID, limit: Duration) -> String {
        "a call into the state machine of \(member) (\(call.kind)) has blocked the other "
            + "clusters for \(limit.inSeconds) (machineCallLimit)"
            + (call.kind == .query ? "" : ". The member will be halted when the node starts again")
    }
}
