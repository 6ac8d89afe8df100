import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore

/// Events that servers send to client sessions unasked: messages, and replies to commands that machines append.
extension Kernel {
    /// How many bytes may wait for a session whose client is not connected to the leader, mostly after a change of
    /// leaders.
    private static let waitingBytes = 64 << 10
    /// A client that is this far behind is disconnected, so that it does not slow its cluster down.
    private static let unsentBytes = 32 << 20
    /// The approximate size of a frame of events.
    private static let frameBytes = 256 << 10

    // MARK: Which member sends

    /// Whether this server is to send a message. The leader does or, if the message is local, the voter on the
    /// session's own node.
    func isSender(of message: Effect.Message, _ server: HostedServer) -> Bool {
        let leads = server.core.role == .leader
        guard message.isLocal, let home = server.machine.sessions.home(of: message.session.rawValue),
            let member = server.core.configuration.members.first(where: { $0.id.node == home && $0.isVoter })
        else { return leads }
        return member.uid == server.uid
    }

    // MARK: Sending

    /// Sends the events of sessions over this connection from now on, since their client uses it.
    func attach(_ sessions: [UInt64], of server: HostedServer, to link: Link) {
        for id in sessions where server.machine.sessions.contains(id) {
            server.sessions.links[id] = link.id
            markDirty(server)
            if let waiting = server.sessions.queuedEvents.removeValue(forKey: id) {
                write(waiting, to: SessionID(id), of: server, over: link)
            }
            // The client must know that it has missed events.
            if server.sessions.missed.remove(id) != nil { write([.deposed], to: SessionID(id), of: server, over: link) }
        }
    }

    /// Sends events to a session, if its client can be reached. Each is sent at most once.
    func sendEvents(_ events: [SessionEvents.Event], to session: SessionID, of server: HostedServer) {
        guard server.machine.sessions.contains(session.rawValue) else { return drop(events, of: server) }
        if let id = server.sessions.links[session.rawValue], let link = links[id] {
            guard link.unsentBytes < Self.unsentBytes else {
                // The client must know that it misses events: it connects again, and is told of the gap.
                close(link)
                return drop(events, of: server)
            }
            write(events, to: session, of: server, over: link)
        } else {
            queue(events, for: session, of: server)
        }
    }

    private func queue(_ events: [SessionEvents.Event], for session: SessionID, of server: HostedServer) {
        guard server.core.role == .leader else {
            server.sessions.missed.insert(session.rawValue)
            // Sessions end whose clients never come here.
            if server.sessions.missed.count > server.machine.sessions.count {
                server.sessions.missed.formIntersection(server.machine.sessions.ids)
            }
            return drop(events, of: server)
        }
        var waiting = server.sessions.queuedEvents[session.rawValue] ?? []
        var bytes = waiting.reduce(0) { $0 + $1.byteCount }
        for event in events {
            bytes += event.byteCount
            guard bytes <= Self.waitingBytes else {
                drop([event], of: server)
                continue
            }
            waiting.append(event)
        }
        server.sessions.queuedEvents[session.rawValue] = waiting
    }

    private func write(
        _ events: [SessionEvents.Event], to session: SessionID, of server: HostedServer, over link: Link
    ) {
        var rest = events[...]
        while !rest.isEmpty {
            let part = rest.prefix(Limits.eventsPerFrame).prefix(ofBytes: Self.frameBytes, \.byteCount)
            rest = rest.dropFirst(part.count)
            let frame = SessionEvents(server: server.uid, session: session, events: Array(part))
            link.write { $0.writeFrame(.sessionEvents) { frame.encode(into: &$0) } }
        }
        answerBudget.chargeOutput(on: link, to: server.flow)
        server.counters.sessionEvents += UInt64(events.count)
        markDirty(link)
    }

    private func drop(_ events: [SessionEvents.Event], of server: HostedServer) {
        server.counters.droppedSessionEvents += UInt64(events.count)
    }

    /// Tells the clients of a server that leads no more to look for the next leader.
    func releaseSessions(of server: HostedServer) {
        // It has also answered keep-alives of sessions that it does not know yet.
        let early = server.sessions.earlyKeepAlives.mapValues(\.link)
        let clients = server.sessions.links.merging(early) { known, _ in known }
        for (id, linkID) in clients.sorted(by: { $0.key < $1.key }) {
            guard let link = links[linkID] else { continue }
            write([.deposed], to: SessionID(id), of: server, over: link)
        }
        server.sessions.links.removeAll()
        server.sessions.earlyKeepAlives.removeAll()
        server.sessions.queuedEvents.removeAll()
    }
}

extension ArraySlice {
    /// As many elements from the front as fit into the limit together, but at least one.
    fileprivate func prefix(ofBytes limit: Int, _ bytes: (Element) -> Int) -> ArraySlice {
        var sum = 0
        let end = firstIndex { element in
            sum += bytes(element)
            return sum > limit
        }
        return self[..<Swift.max(end ?? endIndex, Swift.min(startIndex + 1, endIndex))]
    }
}

extension SessionEvents.Event {
    /// The approximate encoded size.
    fileprivate var byteCount: Int {
        switch self {
        case .message(let bytes, _): bytes.readableBytes + 6
        case .applied(_, _, let reply): reply.readableBytes + 21
        case .deposed: 1
        }
    }
}
