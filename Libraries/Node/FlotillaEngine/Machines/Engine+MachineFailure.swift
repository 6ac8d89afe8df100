import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Halts members whose state machines have failed.
extension Engine {
    /// Stops `server` from applying entries, and fails the requests that wait for entries to be applied. If the member
    /// is leader, it tries to transfer leadership.
    ///
    /// - Parameter isLocal: Whether the cause is specific to this node's code or files, so that other members may still
    ///   apply the entry.
    func halt(_ server: HostedServer, _ failure: MachineFailure, isLocal: Bool = false) {
        if server.isLent {
            abandonMachineJob(of: server)
            setMachine(AbsentMachine(), of: server)
            wakeOrBlock(server.flow)
            markDirty(server)
        }
        server.failure = failure
        server.isFailureLocal = isLocal
        output.events.append(.machineHalted(server.creation.id, failure.description))
        let refusal = refusalOfPending(by: server, failure)
        // Fail all unapplied commands, including those before `failure.index`, because the failure may name a later
        // entry than the next entry to apply.
        reject(server.pending.drain(from: server.applied.next), by: server, refusal)
        reject(server.displaced.drain().map(\.waiter), by: server, refusal)
        respond(.error(halted(server, failure)), to: server.snapshotWaiters.drain())
        if server.log.work.isInstalling { answerUploader(of: server, .error(halted(server, failure))) }
        respond(.error(halted(server, failure)), to: server.applyWaiters.drain())
        rejectLateReplies(of: server, refusal)
        for ticket in server.reads.drainReady() { refuse(ticket, of: server, halted(server, failure)) }
        checkFitnessToLead(of: server)
    }

    /// Returns the error for pending commands that the halted member will never apply. If the cause of the failure is
    /// local to this node, the outcome is unknown, because other members may still apply the commands.
    func refusalOfPending(by server: HostedServer, _ failure: MachineFailure) -> FlotillaError {
        guard server.isFailureLocal else { return halted(server, failure) }
        return FlotillaError(
            .outcomeUnknown,
            "the state machine of \(server.creation.id) has failed \(failure); other members may apply the command")
    }
}
