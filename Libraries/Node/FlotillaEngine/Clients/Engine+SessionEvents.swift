import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore

/// Pushes events to client sessions: messages from state machines, and replies to the commands that state machines
/// append.
extension Engine {
    /// The maximum size of the events that are queued for a session whose client is not connected to the leader,
    /// typically after a leader change.
    private static let waitingBytes = 64 << 10
    /// A client with this many unsent bytes is disconnected, so that it does not slow down its cluster.
    private static let unsentBytes = 32 << 20
    /// The approximate size of a frame of events.
    private static let frameBytes = 256 << 10

    // MARK: Which member sends

    /// Returns whether `server` is responsible for sending `message`. Normally the leader sends it. A local message is
    /// sent by the voter on the session's home node, if there is such a voter.
    func isSender(of message: Effect.Message, _ server: HostedServer, leads: Bool) -> Bool {
        guard message.isLocal, let home = server.machine.sessions.home(of: message.session.rawValue),
            let member = server.core.configuration.members.first(where: { $0.id.node == home && $0.isVoter })
        else { return leads }
        return member.uid == server.uid
    }

    // MARK: Sending

    /// Routes the future events of `sessions` over `link`, and sends the events that were queued while the client was
    /// not connected.
    func attach(_ sessions: [UInt64], of server: HostedServer, to link: Link) {
        for id in sessions where server.machine.sessions.contains(id) {
            server.sessions.links[id] = link.id
            markDirty(server)
            if let waiting = server.sessions.queuedEvents.removeValue(forKey: id) {
                write(waiting, to: SessionID(id), of: server, over: link)
            }
            // Send a `deposed` event, which tells the client that it has missed events.
            if server.sessions.missed.remove(id) != nil { write([.deposed], to: SessionID(id), of: server, over: link) }
        }
    }

    /// Sends events to a session's client, with at-most-once delivery. If the client is not connected, a leader queues
    /// the events and a follower drops them.
    func sendEvents(_ events: [SessionEvents.Event], to session: SessionID, of server: HostedServer) {
        guard server.machine.sessions.contains(session.rawValue) else { return drop(events, of: server) }
        if let id = server.sessions.links[session.rawValue], let link = links[id] {
            guard link.unsentBytes < Self.unsentBytes else {
                // Close the connection instead of dropping events silently. The client reconnects, and thereby learns
                // that it missed events.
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
            // Prune expired sessions here, so that the set stays bounded even if their clients never connect to this
            // member.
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

    /// Tells the session clients of a former leader to look for the new leader, and forgets their connections.
    func releaseSessions(of server: HostedServer) {
        // Also notify the clients that have sent keep-alives for sessions that this member has not applied yet.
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
    /// Returns the longest prefix whose total size is at most `limit`, but always at least one element.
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
