import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire
import Logging
import NIOCore
import Synchronization

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// The thread that times all calls into an application's code, and ends the calls that have trapped.
///
/// A trapped thread never releases its locks, such as the lock of a `static let` that it was initializing. After the first
/// trap, the watchdog therefore also exits the process if the event loop or a call stays blocked.
final class MachineWatchdog: Sendable {
    private let gate: MachineGate
    private let pool: MachinePool
    private let logger: Logger
    /// The event loop, or `nil` after `stop()`.
    private let loop: Mutex<(any EventLoop)?>
    /// The number of ticks since the event loop last responded. Ticks do not pass while the process is suspended.
    private let silentTicks = Atomic(0)

    init(_ gate: MachineGate, _ pool: MachinePool, loop: any EventLoop, limit: Duration, logger: Logger) {
        (self.gate, self.pool, self.logger) = (gate, pool, logger)
        self.loop = Mutex(loop)
        DedicatedThread(name: "flotilla-calls") { [self] in run(limit: limit) }.detach()
    }

    func stop() { loop.withLock { $0 = nil } }

    /// Ends the process because of code that does not return.
    static func exit(_ reason: String, _ logger: Logger) -> Never {
        // A log handler can buffer the line, or wait for a lock that the blocked code holds. So can exit handlers.
        let line = "flotilla: the process exits, because \(reason)\n"
        _ = write(STDERR_FILENO, line, line.utf8.count)
        DedicatedThread(name: "flotilla-exit") { logger.critical("the process exits, because \(reason)") }.detach()
        // Give the logger a limited time, because the stalled code may hold a lock that the logger needs.
        usleep(500_000)
        _exit(70)
    }

    private func run(limit: Duration) {
        var watch = MachineCallWatch(gate, limit: limit)
        var firstTrap: String?
        while true {
            let trap = pool.nextTrap(within: MachineCallWatch.interval)
            guard loop.withLock({ $0 != nil }) else { return }
            if let trap {
                firstTrap = firstTrap ?? trap.reason
                gate.endBackgroundCall(on: trap.thread)
                // The trapped thread may hold a lock of the logger, so the watchdog must not log.
                loop.withLock {
                    $0?.execute { [logger] in logger.error("a state machine has trapped: \(trap.reason)") }
                }
                trap.call?.ended(false)
                continue
            }
            let findings = watch.tick()
            if let firstTrap, findings.contains(.blocked) || isLoopBlocked() {
                Self.exit(
                    "its node has stood still for \(MachineCallWatch.blockedCall.components.seconds) seconds. It probably waits for a lock "
                        + "or a `static let` that a trapped query still holds. The first trap: \(firstTrap)", logger)
            }
            for finding in findings { handle(finding, limit: limit) }
        }
    }

    private func isLoopBlocked() -> Bool {
        let ticks = silentTicks.add(1, ordering: .relaxed).newValue
        if ticks == 1 { loop.withLock { $0?.execute { [self] in silentTicks.store(0, ordering: .relaxed) } } }
        return MachineCallWatch.interval * ticks > MachineCallWatch.blockedCall
    }

    private func handle(_ finding: MachineCallWatch.Finding, limit: Duration) {
        switch finding {
        case .slow(let call, let member):
            let effect = call.blocksEventLoop ? ", and blocks all clusters on this node" : ""
            let warning =
                "a call into the state machine of \(member) has been running for a second (\(call.kind))\(effect). "
            pool.run(
                MachinePool.Call(body: { [logger] in logger.warning("\(warning)\(call.kind.remedy)") }, ended: { _ in })
            )
        case .overdue(let call, let member):
            gate.recordOverdue(call)
            Self.exit(
                "a call into the state machine of \(member) (\(call.kind)) has blocked the other clusters for "
                    + "\(limit.inSeconds) (machineCallLimit)"
                    + (call.kind == .query ? "" : ". The member will be halted when the node starts again"), logger)
        case .overdueJob(let thread): pool.demote(thread)
        case .blocked: break
        }
    }
}
