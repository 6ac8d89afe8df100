import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Lends the state machines of applications to worker threads, and takes them back.
///
/// A job runs the same `ApplyBatch` or `QueryRun` that the event loop runs without workers. During the job, all work
/// that needs the state waits. That work continues when the job has ended, before the member's next job starts.
extension Engine {
    func usesWorkers(_ server: HostedServer) -> Bool { server.mayTrap && workers.count > 0 }

    /// Returns whether the member's state machine is neither lent nor about to be lent.
    func isMachineFree(of flow: Flow) -> Bool {
        workers.count == 0 || !workers.isWaiting(flow) && servers[flow: flow]?.isLent != true
    }

    /// Starts jobs on the free worker threads. Must be the last step of a turn, so that no other work of the engine
    /// loses a state machine that it is using.
    func startMachineJobs() {
        while !isStopping, let (flow, request) = workers.next() {
            guard let server = servers[flow: flow], usesWorkers(server) else { continue }
            guard let job = prepareJob(request, of: server) else {
                wakeOrBlock(flow)
                if request == .queries { markDirty(server) }
                continue
            }
            workers.add(
                MachineWorkers.Loan(
                    job, flow: flow, leadingTerm: leadingTerm(of: server), stateBytes: capacity.states[server.slot]))
            output.machineJobs.append(job)
        }
    }

    private func leadingTerm(of server: HostedServer) -> Term? { server.core.role == .leader ? server.core.term : nil }

    /// Lends the member's state machine to a new job. Returns `nil` if the member no longer has work that can run.
    private func prepareJob(_ request: MachineWorkers.Request, of server: HostedServer) -> MachineJob? {
        guard request == .apply else {
            return prepareQueries(of: server).map { MachineJob($0, on: server.lendMachine(at: now), of: server.uid) }
        }
        guard hasMoreToApply(server), hasMemoryForReplies(of: server),
            let plan = planBatch(of: server, through: lastToApply(of: server))
        else { return nil }
        var next = plan.first
        var batch = ApplyBatch(plan, entries: readEntries(of: server, from: &next, through: plan.last), of: server)
        prepare(&batch, from: next, for: server)
        return MachineJob(batch, on: server.lendMachine(at: now), of: server.uid)
    }

    /// Tells the engine that a job from `output.machineJobs` has returned.
    package func machineJobEnded(_ job: MachineJob) {
        guard let (loan, isWanted) = workers.end(job) else { return }
        guard isWanted, let server = servers[flow: loan.flow] else {
            return capacity.states.add(abandoned: -loan.stateBytes)
        }
        let began = stopwatch()
        server.machine = job.machine
        if var batch = job.batch.take() {
            let term = leadingTerm(of: server)
            finish(&batch, for: server, isNewLeader: term != nil && term != loan.leadingTerm)
        } else if let queries = job.queries {
            finish(queries, of: server)
            compareIfNamed(server)
        }
        if server.distrust != nil { continueRepair(of: server) }
        if loan.isTickDue {
            notifyRoles(of: server)
            tickMachine(of: server)
        }
        endStep(of: server, since: began)
        wakeOrBlock(server.flow)
        markDirty(server)
    }

    /// Discards the result of the member's running job, if there is one. The job's entries do not count as applied.
    func abandonMachineJob(of server: HostedServer) {
        guard server.isLent, let loan = workers.abandon(server.flow) else { return }
        capacity.states.add(abandoned: loan.stateBytes)
    }

    /// Keeps the result of a restore job while the state machine that it replaces is lent.
    ///
    /// - Returns: whether the result was kept.
    func holdIfRestoreOfLentMachine(_ outcome: StorageOutcome) -> Bool {
        guard case .restore = jobs[outcome.number]?.work, servers[outcome.server]?.isLent == true else { return false }
        workers.heldRestores.append(outcome)
        return true
    }

    func resumeHeldRestores() {
        for outcome in exchange(&workers.heldRestores, with: []) { jobEnded(outcome) }
    }
}
