import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Confines a slow or endless job on a worker thread to its own member.
extension Engine {
    /// The unapplied work above which a leader rejects commands, and the age at which a job blocks its member.
    private static let backlogLimit = Duration.seconds(2)
    /// The number of endless queries after which a member runs no more queries, so that one cluster cannot use up the
    /// threads.
    private static let endlessQueriesMax = 4

    /// Returns whether the member's job has been running for so long that work for the whole node must not wait for it.
    package func isBlockedByJob(_ server: HostedServer) -> Bool {
        server.isLent && workers.loan(of: server.flow)?.age ?? .zero > Self.backlogLimit
    }

    /// Returns how many more commands the leader's state machine can accept without falling too far behind.
    func freeBacklog(of server: HostedServer) -> Int {
        guard usesWorkers(server) else { return .max }
        guard !isBlockedByJob(server) else { return 0 }
        let limit = Self.backlogLimit.wholeNanoseconds / UInt64(max(1, server.pace.entryNanoseconds))
        return max(0, max(1, Int(limit)) - (server.core.lastIndex - server.applied))
    }

    func backlogIsFull(_ server: HostedServer) -> FlotillaError {
        FlotillaError(.busy, "the state machine of \(server.creation.id) is 2 seconds behind")
    }

    /// Returns an error if too many earlier queries of the member have never returned.
    func refusalForEndlessQueries(of server: HostedServer) -> FlotillaError? {
        guard usesWorkers(server),
            workers.stuckJobs.count(where: { $0.call == ApplyMark.Range(.query, of: server.uid) })
                >= Self.endlessQueriesMax
        else { return nil }
        return FlotillaError(
            .refused,
            "\(server.creation.id) runs no more queries, because \(Self.endlessQueriesMax) queries have never returned. "
                + "Correct the state machine, and restart the process")
    }

    /// Returns whether commands of `bytes` must wait until the member's job has ended. Near a capacity limit, the state
    /// machine decides which commands are accepted.
    func mustAwaitMachine(of server: HostedServer, adding bytes: Int) -> Bool {
        server.isLent && capacity.gate.isNearLimit(adding: bytes)
    }

    /// Whether no worker thread is left, because all threads are in calls that have exceeded `machineCallLimit`.
    package var areAllWorkersStuck: Bool { workers.areAllStuck }

    /// Ages the running jobs by `time`, and tells the clients of slow queries.
    func checkMachineJobs(after time: Duration) {
        workers.age(by: time)
        for loan in workers.loans {
            guard let server = servers[flow: loan.flow] else { continue }
            if let queries = loan.job.queries, loan.age >= SlowQueryNotice.finalAfter, !loan.isClientTold {
                loan.isClientTold = true
                let link = queries.currentFrame.link
                link.write { $0.writeImmutableBuffer(SlowQueryNotice(server: server.uid, isFinal: true).frame) }
                if link.isOpen { markDirty(link) }
            }
            // The deletion of the member's cluster may be waiting for the job.
            if server.core.endIndex != nil { markDirty(server) }
        }
    }

    /// Restarts the members that an endless query has halted. If `restart` returns `false` because a member cannot stop
    /// yet, the next call tries again.
    package func restartAfterEndlessQueries(by restart: (HostedServer) -> Bool) {
        workers.restarts = workers.restarts.filter { uid in
            guard let server = servers[uid], server.failure != nil else { return false }
            return !restart(server)
        }
    }

    /// Halts the member whose job from `output.machineJobs` has exceeded `machineCallLimit`.
    ///
    /// - Returns: Whether the job's result was still wanted, so that a member has halted.
    package func haltMember(overdueIn job: MachineJob) -> Bool {
        guard let flow = workers.markOverdue(job), let server = servers[flow: flow] else { return false }
        halt(server, overdueIn: job)
        // Restart at once, because clients do not retry the commands that a halted member rejects.
        return true
    }

    /// Halts a member whose job does not return. A query has not changed the state, so its member is restarted.
    private func halt(_ server: HostedServer, overdueIn job: MachineJob) {
        let cause = "\(job.call.call) has taken longer than machineCallLimit"
        var remedy = "`\(command: "flotilla server restart \(server.creation.id)")` retries"
        if let queries = job.queries {
            remedy = "the member restarts"
            let frame = queries.currentFrame
            let error = FlotillaError(.refused, "in the state machine of \(server.creation.id), \(cause)")
            reject(frame.queries.drainCorrelations(), server: server.uid, error, on: frame.link)
            let restarting = FlotillaError(.busy, "\(server.creation.id) is restarting")
            refuseWaitingWork(of: server, restarting)
            for ticket in server.reads.drainReady() { refuse(ticket, of: server, restarting) }
            workers.restarts.append(server.uid)
        }
        let failure = MachineFailure(
            index: max(server.applied.next, job.progress.index), message: "\(cause); \(remedy)")
        halt(
            server, job.queries == nil ? failure.namingLogCommand(for: server.creation.clusterName) : failure,
            isLocal: true)
    }
}
