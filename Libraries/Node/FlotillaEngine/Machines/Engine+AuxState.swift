import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Delivers events and commands to the auxiliary state, the unreplicated state that each member keeps beside its
/// replicated state machine.
extension Engine {
    /// Delivers an event, or a command that needs no reply, to the member's auxiliary state, and executes the resulting
    /// effects.
    func tellAux(_ event: RawAuxEvent, of server: HostedServer) {
        guard !server.isLent else { return queueAuxEvent(event, of: server) }
        var effects = Effects()
        do throws(WireError) {
            _ = try callAux(event, of: server, effects: &effects)
        } catch {
            output.events.append(
                .effectDropped(server.creation.id, reason: "its own part can't read what it is told: \(error)"))
        }
        issueFromAux(effects, of: server)
    }

    /// Handles a client's command to the member's auxiliary state, and responds to the client.
    package func serveAux(_ command: ByteBuffer, waits: Bool, of server: HostedServer, _ ticket: RequestTicket) {
        serve(ticket, by: server, needing: server.mayTrap ? .machine : .answer, bytes: command.readableBytes) {
            $0.answerAux(command, waits: waits, of: server, ticket)
        }
    }

    private func answerAux(_ command: ByteBuffer, waits: Bool, of server: HostedServer, _ ticket: RequestTicket) {
        // Reject the command while the member has no state machine, because the auxiliary state is created together
        // with the restored state machine.
        if let refusal = refusalOfAnswers(by: server) { return respond(.error(refusal), to: ticket) }
        server.counters.auxCommands += 1
        guard waits else {
            tellAux(.cast(command), of: server)
            return respond(.done, to: ticket)
        }
        var effects = Effects()
        let reply: ByteBuffer?
        do throws(WireError) {
            reply = try callAux(.call(command), of: server, effects: &effects)
        } catch {
            let reason = "the state machine of \(server.creation.id) can't read this command"
            return respond(.error(FlotillaError(.malformed, reason)), to: ticket)
        }
        issueFromAux(effects, of: server)
        if let reply { return respond(auxReply: reply, to: ticket) }
        if let pending = effects.replyFromLog {
            return start(WaitingEntryRead(reader: .aux(ticket), pending: pending), of: server)
        }
        let reason = "the state machine of \(server.creation.id) does not handle this command"
        respond(.error(FlotillaError(.unsupported, reason)), to: ticket)
    }

    func respond(auxReply reply: ByteBuffer, to ticket: RequestTicket) {
        let length = reply.readableBytes
        respond(length > Limits.commandBytesMax ? .error(replyTooLong(length)) : .auxReply(reply), to: ticket)
    }

    /// Executes the effects that the auxiliary state has requested. Unlike the replicated state machine, the auxiliary
    /// state of a follower can request that a command be appended, and the command is then forwarded to the leader.
    private func issueFromAux(_ effects: Effects, of server: HostedServer) {
        if server.core.role != .leader {
            for case .tryAppend(let command, let reply) in effects.list { forwardToLeader(command, reply, of: server) }
        }
        issue(effects, of: server)
    }

    private func callAux(
        _ event: RawAuxEvent, of server: HostedServer, effects: inout Effects
    ) throws(WireError) -> ByteBuffer? {
        try server.call(.aux) { machine throws(WireError) in
            try machine.tellAux(event, at: auxContext(of: server), effects: &effects)
        }
    }

    private func auxContext(of server: HostedServer) -> AuxContext {
        AuxContext(
            role: MachineRole(server.core.role), index: server.applied, term: server.appliedTerm,
            leader: server.name(of: server.core.leader), machineVersion: server.machineVersion,
            lastIndex: server.core.lastIndex)
    }
}
