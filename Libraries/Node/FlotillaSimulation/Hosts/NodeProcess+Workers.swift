import FlotillaKernel
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Simulates the worker threads that run state machines.
extension NodeProcess {
    /// Runs a job after a delay, and reports its end after another delay. While faults are injected, some jobs outlast
    /// an election, and some never end.
    func start(_ job: MachineJob) {
        world.report.count("jobs of worker threads")
        let hasFaults = world.isInjectingFaults
        if hasFaults, workerRandom.number(0...4_999) == 0 { return hang(in: job) }
        let isSlow = hasFaults && workerRandom.chance(perMille: 3)
        let delays = (0..<2).map { _ in workerRandom.time(isSlow ? 0...800_000_000 : 5_000...300_000) }
        let tick = workerRandom.pick([0, 400_000, 3_000_000] as [UInt64])
        later(delays[0]) { [self] _ in
            var nanoseconds: UInt64 = 0
            job.run {
                nanoseconds += tick
                return nanoseconds
            }
            later(delays[1]) { [self] kernel in
                tellTime()
                kernel.engine.machineJobEnded(job)
                touched()
            }
        }
    }

    /// Restarts the member of a job that never ends, as an operator would. If that is refused, the job ends after all.
    private func hang(in job: MachineJob) {
        later(workerRandom.time(100_000_000...2_000_000_000)) { [self] kernel in
            tellTime()
            defer { touched() }
            let server = kernel.hostedServers.first { $0.uid == job.call.uid && !$0.isStopped }
            if let server, kernel.restartServer(of: server.creation.clusterName) == nil {
                return world.report.count("jobs of worker threads that never end")
            }
            job.run { 0 }
            kernel.engine.machineJobEnded(job)
        }
    }

    private func later(_ nanoseconds: UInt64, _ body: @escaping (Kernel) -> Void) {
        scheduler.after(nanoseconds) { [self] in
            computer.whenAwake(self) { [self] in
                if isServing, let kernel { body(kernel) }
            }
        }
    }
}

extension HostedServer {
    /// The state machine itself, even during a job. The state can be ahead of `applied` until the job has ended.
    var inspectedMachine: HostedMachine { (machine as? LentMachine)?.original ?? machine }
}
