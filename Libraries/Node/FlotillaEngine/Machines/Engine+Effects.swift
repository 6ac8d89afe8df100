import DequeModule
import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Executes the effects that state machines request.
extension Engine {
    /// Executes effects in order. Effects that result from other effects are queued instead of executed recursively, so
    /// that a state machine can read its log entry by entry without overflowing the stack.
    ///
    /// - Parameter asMember: Whether the effects result from a log read that only this member performed. The member
    ///   executes such effects even if it is not leader.
    func issue(_ effects: Effects, of server: HostedServer, asMember: Bool = false) {
        guard !effects.list.isEmpty, server.distrust == nil else { return }
        server.monitors.issued.append((effects, asMember))
        guard !server.monitors.isIssuing else { return }
        server.monitors.isIssuing = true
        while let next = server.monitors.issued.popFirst() {
            carryOut(next.effects, of: server, asMember: next.asMember)
        }
        server.monitors.isIssuing = false
    }

    private func carryOut(_ effects: Effects, of server: HostedServer, asMember: Bool) {
        var outbox = Outbox()
        for effect in effects.list {
            if !asMember || !performForThisMember(effect, of: server, outbox: &outbox) {
                perform(effect, of: server, outbox: &outbox)
            }
        }
        for (session, events) in outbox.sortedBySession() { sendEvents(events, to: session, of: server) }
    }

    /// Executes an effect that only this member has produced, whether or not the member is leader.
    ///
    /// - Returns: `false` if the effect needs no special handling, and the caller must pass it to `perform`.
    private func performForThisMember(_ effect: Effect, of server: HostedServer, outbox: inout Outbox) -> Bool {
        if server.core.role == .leader, !effect.isMessage { return false }
        switch effect {
        case .send(let message) where message.bytes.readableBytes <= Limits.commandBytesMax:
            outbox.add(.message(message.bytes, message.mark), to: message.session)
        case .append(let command, let reply), .tryAppend(let command, let reply):
            forwardToLeader(command, reply, of: server)
        case .call(let name, let argument):
            output.calls.append(HandlerCall(handler: name, server: server.creation.id, argument: argument))
        case .reply, .monitor, .timer:
            dropEffect(of: server, "it does not lead, and only a leader replies, watches and has timers")
        default: return false
        }
        return true
    }

    private func perform(_ effect: Effect, of server: HostedServer, outbox: inout Outbox) {
        let leads = server.core.role == .leader
        switch effect {
        case .releaseCursor(let index): server.releaseCursor = max(server.releaseCursor, index)
        case .checkpoint: server.wantsCheckpoint = true
        case .aux(let command): tellAux(.cast(command), of: server)
        case .send(let message):
            // Use the protocol's maximum size instead of the node's `commandBytes` setting, because a message is sent
            // to a client and is not stored in the Raft log.
            if message.bytes.readableBytes > Limits.commandBytesMax {
                dropEffect(
                    of: server,
                    "a message of \(message.bytes.readableBytes) bytes, the limit is \(Limits.commandBytesMax)")
            } else if isSender(of: message, server, leads: leads) {
                outbox.add(.message(message.bytes, message.mark), to: message.session)
            }
        case .readLog(let reading):
            if reading.node == identity.name, server.exposure == .ordinary {
                server.monitors.memberReadings.append((server.applied, reading))
                startMemberReadings(of: server)
            } else if reading.node == nil, leads {
                read(reading, of: server)
            }
        case .reply(let index, let reply): if leads { replyLate(to: index, reply, of: server) }
        case .append(let command, let reply), .tryAppend(let command, let reply):
            if mayAppend(server), server.monitors.unappendedCommands.isEmpty {
                appendMachineCommand(command, reply, for: server)
            } else if leads {
                // The leader cannot append now, for example during a leadership transfer. Queue the command in case
                // this member remains leader.
                server.monitors.unappendedCommands.append((command, reply))
            }
        case .call(let name, let argument):
            if leads { output.calls.append(HandlerCall(handler: name, server: server.creation.id, argument: argument)) }
        case .monitor(let watched):
            if leads { monitor(watched, for: server) }
        case .demonitor(.session(let session)): server.monitors.sessions.remove(session)
        case .demonitor(.node(let node)): server.monitors.nodes[node] = nil
        case .monitorForAux(let watched): monitorForAux(watched, of: server)
        case .demonitorForAux(let watched): demonitorForAux(watched, of: server)
        case .timer(let name, let setting):
            if leads { setTimer(name, setting, of: server) }
        }
    }

    /// Returns whether `effect` is executed only by a leader, and can be requested again after an election.
    func isOnlyForLeader(_ effect: Effect, of server: HostedServer) -> Bool {
        switch effect {
        case .append, .tryAppend, .call, .monitor, .timer: true
        case .send(let message): !isSender(of: message, server, leads: false)
        case .readLog(let reading): reading.node == nil
        case .reply, .demonitor, .monitorForAux, .demonitorForAux, .releaseCursor, .checkpoint, .aux: false
        }
    }

    /// The registry name of a running member's state machine.
    package func machineName(of server: ServerID) -> String? {
        // Members are named after their clusters, so an invalid cluster name cannot belong to a member.
        (try? ClusterName(server.name)).flatMap { servers[$0]?.creation.machine }
    }

    func dropEffect(of server: HostedServer, _ reason: String) {
        output.events.append(.effectDropped(server.creation.id, reason: reason))
    }
}

/// Collects the events that a list of effects sends to clients, grouped by session.
private struct Outbox {
    private var events: [SessionID: [SessionEvents.Event]] = [:]

    mutating func add(_ event: SessionEvents.Event, to session: SessionID) {
        events[session, default: []].append(event)
    }

    func sortedBySession() -> [(SessionID, [SessionEvents.Event])] {
        events.sorted { $0.key < $1.key }.map { ($0.key, $0.value) }
    }
}
