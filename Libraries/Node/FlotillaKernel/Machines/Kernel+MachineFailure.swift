import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Servers that are halted because their machines have failed.
extension Kernel {
    /// Has a server apply nothing more, and refuses whoever waits for it to do so. Another member leads then, if one
    /// can.
    ///
    /// - Parameter isLocal: whether the cause is on this node, in its code or its files. Other members may apply what
    ///   this server can't.
    func halt(_ server: HostedServer, _ failure: MachineFailure, isLocal: Bool = false) {
        server.failure = failure
        server.isFailureLocal = isLocal
        output.events.append(.machineHalted(server.creation.id, failure.description))
        let refusal = refusalOfPending(by: server, failure)
        // It may have failed because of a later entry than the next.
        reject(server.pending.drain(from: server.applied.next), by: server, refusal)
        reject(server.displaced.drain().map(\.waiter), by: server, refusal)
        respond(.error(halted(server, failure)), to: server.snapshotWaiters.drain())
        if server.log.work.isInstalling { answerUploader(of: server, .error(halted(server, failure))) }
        respond(.error(halted(server, failure)), to: server.applyWaiters.drain())
        rejectLateReplies(of: server, refusal)
        for ticket in server.reads.drainReady() { refuse(ticket, of: server, halted(server, failure)) }
        checkFitnessToLead(of: server)
    }

    /// What clients are told whose commands a failed machine will not answer. If the cause is on this node, others may
    /// still reply.
    func refusalOfPending(by server: HostedServer, _ failure: MachineFailure) -> FlotillaError {
        guard server.isFailureLocal else { return halted(server, failure) }
        return FlotillaError(
            .outcomeUnknown,
            "the state machine of \(server.creation.id) has failed \(failure); other members may apply the command")
    }
}
