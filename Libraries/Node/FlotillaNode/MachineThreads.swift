import CFlotilla
import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import Logging
import Synchronization

/// Runs the kernel's jobs for state machines on worker threads. The kernel limits the number of jobs, so jobs are not
/// queued here.
final class MachineThreads: Sendable {
    private struct State {
        /// Receives the jobs that have ended, or is `nil` after `stop()`.
        var ended: (@Sendable (MachineJob) -> Void)?
        /// The jobs that a shutdown waits for, each with the thread that runs its code, or 0 before the code starts.
        var running: [ObjectIdentifier: UInt64] = [:]
        var idleSpares: [SpareThread] = []
    }

    /// How long a shutdown waits for the running jobs.
    private static let stopNanoseconds: UInt64 = 5_000_000_000

    private let gate: MachineGate
    private let pool: ThreadPool
    private let isolatesTraps: Bool
    private let logger: Logger
    private let state: Monitor<State>

    /// - Parameter ended: Called on the worker thread when a job has ended, unless `stop()` was called.
    init(
        count: Int, gate: MachineGate, isolatesTraps: Bool, logger: Logger,
        ended: @escaping @Sendable (MachineJob) -> Void
    ) {
        self.gate = gate
        self.isolatesTraps = isolatesTraps
        self.logger = logger
        pool = ThreadPool(name: "flotilla-worker", idleThreadsMax: count)
        state = Monitor(State(ended: ended))
    }

    func run(_ job: MachineJob) {
        let spare = state.withLock { state in
            state.running[ObjectIdentifier(job)] = 0
            guard isolatesTraps, job.call.call == .query else { return SpareThread?.none }
            return state.idleSpares.popLast() ?? SpareThread(for: nil, logger: logger)
        }
        pool.run { [self] in
            gate.runInBackground(job.call) {
                if let spare { _ = spare.survives({ self.runCode(of: job) }, waiting: {}) } else { runCode(of: job) }
            }
            return state.withLock { state in
                // A thread cannot regain its priority, so the threads of an overdue job are not used again.
                guard state.running.removeValue(forKey: ObjectIdentifier(job)) != nil else { return false }
                if let spare { state.idleSpares.append(spare) }
                return true
            }
        } keepsThread: {
            $0
        } then: { [state] _ in
            state.withLock { $0.ended?(job) }
        }
    }

    private func runCode(of job: MachineJob) {
        state.withLock { $0.running[ObjectIdentifier(job)]? = flotilla_thread() }
        job.run { NodeRuntime.now.nanoseconds }
    }

    /// Gives the thread of an overdue job the lowest priority. A thread cannot be stopped safely.
    func demote(_ job: MachineJob) {
        state.withLock { state in
            if let thread = state.running.removeValue(forKey: ObjectIdentifier(job)), thread != 0 {
                flotilla_lower_priority(thread)
            }
        }
    }

    /// Waits up to five seconds for the running jobs, and discards their results.
    func stop() async {
        pool.stop()
        let isBusy = state.withLock { state in
            state.ended = nil
            return !state.running.isEmpty
        }
        if isBusy {
            await withCheckedContinuation { continuation in
                DedicatedThread(name: "flotilla-stop") { [state] in
                    state.wait(nanoseconds: Self.stopNanoseconds, until: \.running.isEmpty) { _ in }
                    continuation.resume()
                }.detach()
            }
        }
        gate.forgetBackgroundCalls()
    }
}
