import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import Logging
import NIOCore

/// Runs all of an application's code that does not run on the event loop, on one pool and under one watchdog.
final class MachineRunner: Sendable {
    private struct Jobs {
        /// Receives a job that has ended or is overdue. `nil` after `stop()`.
        var report: (@Sendable (MachineJob, _ hasEnded: Bool) -> Void)?
        /// The jobs that a shutdown waits for.
        var running: Set<ObjectIdentifier> = []
    }

    /// How long a shutdown waits for the running jobs.
    private static let stopNanoseconds: UInt64 = 5_000_000_000

    /// Runs the encoding and decoding of storage jobs.
    let storage: StorageCodeRunner
    private let gate: MachineGate
    private let pool: MachinePool
    private let watchdog: MachineWatchdog?
    private let jobs: Monitor<Jobs>

    /// - Parameters:
    ///   - hasApplication: Whether the process has any code besides Flotilla's own.
    ///   - report: Called on another thread when a job has ended or is overdue, unless `stop()` was called.
    init(
        _ configuration: NodeConfiguration, hasApplication: Bool, gate: MachineGate, loop: any EventLoop,
        logger: Logger,
        report: @escaping @Sendable (MachineJob, _ hasEnded: Bool) -> Void
    ) {
        let kernel = configuration.kernel
        self.gate = gate
        pool = MachinePool(
            idleThreadsMax: kernel.machineThreads + 3, handlesTraps: hasApplication && configuration.handlesTraps)
        storage = StorageCodeRunner(gate, pool)
        watchdog =
            hasApplication
            ? MachineWatchdog(gate, pool, loop: loop, limit: kernel.machineCallLimit, logger: logger) : nil
        jobs = Monitor(Jobs(report: report))
    }

    /// Runs `body` on a thread on which a trap does not end the process, and waits until it returns or traps.
    ///
    /// - Parameter waiting: Called on the caller's thread after every 50 ms of waiting.
    /// - Returns: `false` if `body` trapped.
    func survives(_ body: @escaping () -> Void, waiting: () -> Void) -> Bool {
        let outcome = Monitor<Bool?>(nil)
        pool.run(
            MachinePool.Call(survivesTraps: true, body: body, ended: { result in outcome.withLock { $0 = result } }),
            isAwaited: true)
        while true {
            if let hasReturned = outcome.wait(nanoseconds: 50_000_000, until: { $0 != nil }, then: { $0 }) {
                return hasReturned
            }
            waiting()
        }
    }

    /// Starts a job of the kernel, which limits the number of jobs.
    func run(_ job: MachineJob) {
        func report(hasEnded: Bool) {
            jobs.withLock { jobs in
                jobs.running.remove(ObjectIdentifier(job))
                jobs.report?(job, hasEnded)
            }
        }
        jobs.withLock { _ = $0.running.insert(ObjectIdentifier(job)) }
        pool.run(
            MachinePool.Call(
                survivesTraps: job.call.call == .query,
                body: { [gate] in gate.runInBackground(job.call) { job.run { NodeRuntime.now.nanoseconds } } },
                overdue: { report(hasEnded: false) }, ended: { _ in report(hasEnded: true) }))
    }

    /// Waits up to five seconds for the running jobs, and discards their results.
    func stop() async {
        let isBusy = jobs.withLock { jobs in
            jobs.report = nil
            return !jobs.running.isEmpty
        }
        if isBusy {
            await withCheckedContinuation { continuation in
                let wait = { [jobs] in jobs.wait(nanoseconds: Self.stopNanoseconds, until: \.running.isEmpty) { _ in } }
                pool.run(MachinePool.Call(body: wait, ended: { _ in continuation.resume() }))
            }
        }
        pool.stop()
        watchdog?.stop()
        gate.forgetBackgroundCalls()
    }
}
