import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Confines a slow or endless job on a worker thread to its own member.
extension Kernel {
    /// The unapplied work above which a leader rejects commands.
    private static let backlogLimit = Duration.seconds(2)

    /// Returns an error if the leader's state machine is too far behind to accept more commands.
    func refusalForBacklog(of server: HostedServer) -> FlotillaError? {
        let backlog = Duration.nanoseconds(server.pace.entryNanoseconds) * (server.core.lastIndex - server.applied)
        guard max(backlog, workers.loan(of: server.flow)?.age ?? .zero) > Self.backlogLimit else { return nil }
        return FlotillaError(.busy, "the state machine of \(server.creation.id) is more than 2 seconds behind")
    }

    /// Returns whether commands of `bytes` must wait until the member's job has ended. Near a capacity limit, the state
    /// machine decides which commands are accepted.
    func mustAwaitMachine(of server: HostedServer, adding bytes: Int) -> Bool {
        server.isLent && capacity.gate.isNearLimit(adding: bytes)
    }

    /// Whether no worker thread is left, because all threads are in calls that have exceeded `machineCallLimit`.
    package var areAllWorkersStuck: Bool { workers.areAllStuck(for: configuration.machineCallLimit) }

    /// Ages the running jobs by `time`, and abandons the jobs that have exceeded `machineCallLimit`.
    func checkMachineJobs(after time: Duration) {
        output.overdueMachineJobs += workers.age(by: time, limit: configuration.machineCallLimit)
        for loan in workers.loans {
            guard let server = servers[flow: loan.flow] else { continue }
            if case .queries(let queries) = loan.job.work, loan.age >= SlowQueryNotice.finalAfter, !loan.isClientTold {
                loan.isClientTold = true
                let link = queries.currentFrame.link
                link.write { $0.writeImmutableBuffer(SlowQueryNotice(server: server.uid, isFinal: true).frame) }
                if link.isOpen { markDirty(link) }
            }
            if loan.age >= configuration.machineCallLimit { halt(server, overdueIn: loan.job) }
        }
        workers.restarts = workers.restarts.filter { uid in
            guard let server = servers[uid], server.failure != nil else { return false }
            return restartServer(of: server.creation.clusterName) != nil
        }
    }

    /// Halts a member whose job does not return. A query has not changed the state, so its member is restarted.
    private func halt(_ server: HostedServer, overdueIn job: MachineJob) {
        let cause = "\(job.call.call) has taken longer than machineCallLimit"
        var remedy = "'flotilla server restart \(server.creation.id)' retries"
        if case .queries(let queries) = job.work {
            remedy = "the member restarts"
            let frame = queries.currentFrame
            let error = FlotillaError(.refused, "in the state machine of \(server.creation.id), \(cause)")
            reject(frame.queries.drainCorrelations(), server: server.uid, error, on: frame.link)
            let restarting = FlotillaError(.busy, "\(server.creation.id) is restarting")
            refuseWaitingWork(of: server, restarting)
            for ticket in server.reads.drainReady() { refuse(ticket, of: server, restarting) }
            workers.restarts.append(server.uid)
        }
        halt(server, MachineFailure(index: server.applied.next, message: "\(cause); \(remedy)"), isLocal: true)
    }
}
