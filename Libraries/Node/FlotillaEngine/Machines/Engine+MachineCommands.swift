import DequeModule
import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Appends log entries on behalf of state machines: the commands that state machines request, and the events, such as
/// timeouts, that state machines receive through the Raft log.
extension Engine {
    /// The reason in `EngineEvent.effectDropped` when a command is dropped during an election or a network partition.
    /// The state machine is not at fault in that case.
    package static let noLeaderForEffect = "no leader is known that could append the command"

    /// Appends the state machine's queued commands and events to the Raft log, if the member is a leader that can
    /// append now.
    func appendForMachine(of server: HostedServer) {
        guard server.monitors.wantsLog, mayAppend(server), server.core.readyToServe else { return }
        let commands = server.monitors.unappendedCommands
        server.monitors.unappendedCommands.removeAll()
        for (command, reply) in commands { appendMachineCommand(command, reply, for: server) }
        let events = server.monitors.unappendedEvents
        server.monitors.unappendedEvents.removeAll()
        // Append the waiting client commands first, including low-priority commands, so that the event for a session's
        // end follows all of that session's commands.
        if events.contains(where: { if case .down = $0 { true } else { false } }) {
            appendAllWaitingCommands(of: server)
        }
        for event in events {
            guard let kind = event.entryKind, case .success(let index) = server.core.propose(count: 1) else { continue }
            append(kind, body: event.entryBody, at: index, for: server)
            server.counters.machineEvents += 1
        }
    }

    /// Returns whether `server` is a leader that may append entries on behalf of its state machine.
    package func mayAppend(_ server: HostedServer) -> Bool {
        server.core.role == .leader && server.core.transferTarget == nil && !server.core.isRetiring
            && server.core.endIndex == nil
    }

    package func appendMachineCommand(_ command: ByteBuffer, _ reply: Effect.AppendReply, for server: HostedServer) {
        var body = ByteBuffer()
        CommandPrefix(replyMode: .none).encode(into: &body)
        body.writeImmutableBuffer(command)
        guard body.readableBytes <= configuration.commandBytes else {
            return dropEffect(
                of: server, "a command of \(body.readableBytes) bytes, the limit is \(configuration.commandBytes)")
        }
        let check = commandCheck(of: server)
        if mustRehearse(for: server), !trapping(commands: [command], at: check.version, of: server).isEmpty {
            return dropEffect(of: server, trapped(server, on: "command").message)
        }
        let refusal = refusal(ofCommand: command, at: check.version, by: server)
        // Drop an invalid command only if the cluster's version is known, because a state machine cannot retry.
        // Otherwise a later version may accept the command, so append the command without marking it as validated.
        if let refusal, isVersionKnown(to: server) { return dropEffect(of: server, refusal.message) }
        guard case .success(let index) = server.core.propose(count: 1) else {
            return dropEffect(of: server, Self.noLeaderForEffect)
        }
        append(.command, body: body, at: index, for: server, mark: refusal == nil ? check.mark : 0)
        if case .notify(let session, let correlation) = reply {
            server.monitors.notifications.append((index, session, correlation))
        }
        markDirty(server)
    }

    /// Sends the replies to commands that the state machine appended to the sessions that the state machine named as
    /// recipients.
    func notify(_ replies: Replies?, from first: LogIndex, of server: HostedServer) {
        while let next = server.monitors.notifications.first, next.index <= server.applied {
            server.monitors.notifications.removeFirst()
            guard let replies, next.index >= first else { continue }
            let position = next.index - first
            guard position < replies.ends.count, !replies.refused.contains(where: { $0.position == position }),
                !replies.withheld.contains(where: { $0.position == position })
            else {
                continue
            }
            let length = replies.length(at: position)
            guard length <= Limits.commandBytesMax else {
                dropEffect(
                    of: server, "a reply of \(length) bytes for a session, the limit is \(Limits.commandBytesMax)")
                continue
            }
            let start = replies.ends[position] - length
            let reply = replies.bytes.getSlice(at: start, length: length) ?? ByteBuffer()
            let event = SessionEvents.Event.applied(
                correlation: next.correlation, index: next.index, reply: reply)
            sendEvents([event], to: next.session, of: server)
        }
    }

    /// Queues an event that the leader will append to the Raft log, so that the state machine receives the event on all
    /// members.
    func queueMachineEvent(_ event: MachineEvent, of server: HostedServer) {
        server.monitors.unappendedEvents.append(event)
        markDirty(server)
    }

    /// Forwards a command that a follower's state machine has requested to the leader, which appends the command.
    func forwardToLeader(_ command: ByteBuffer, _ reply: Effect.AppendReply, of server: HostedServer) {
        guard case .none = reply else {
            return dropEffect(of: server, "it does not lead, so nobody could be told what a command replies")
        }
        guard let (leader, peer) = leaderElsewhere(of: server) else {
            return dropEffect(of: server, Self.noLeaderForEffect)
        }
        guard command.readableBytes + CommandPrefix.shortByteCount <= configuration.commandBytes else {
            return dropEffect(
                of: server, "a command of \(command.readableBytes) bytes, the limit is \(configuration.commandBytes)")
        }
        send(.forwardedCommand(leader, server.creation.clusterID, command), to: peer)
    }

    /// Returns the cluster's leader and the leader's node, or `nil` unless another member is leader and its node is up.
    func leaderElsewhere(of server: HostedServer) -> (leader: ServerUID, node: Peer)? {
        guard let leader = server.core.leader, leader != server.uid,
            let node = server.members.first(where: { $0.uid == leader })?.peer, node.isUp
        else { return nil }
        return (leader, node)
    }

    /// Appends a command that a follower on another node has forwarded. The command is dropped if the addressed member
    /// is not a leader that can append.
    func appendForwarded(_ command: ByteBuffer, to uid: ServerUID, of cluster: ClusterID) {
        guard let server = servers[uid], server.creation.clusterID == cluster, mayAppend(server),
            server.core.readyToServe
        else { return }
        appendMachineCommand(command, .none, for: server)
    }
}
