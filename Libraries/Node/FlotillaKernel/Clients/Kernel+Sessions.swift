import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Client sessions, which begin and end by entries of the log. Only the leader judges whether a client is alive, by the
/// requests that keep its sessions.
extension Kernel {
    // MARK: Opening

    /// - Parameter lease: in milliseconds, if the client has chosen one.
    func openSession(of server: HostedServer, home: NodeName?, lease: UInt32?, for ticket: RequestTicket) {
        if let lease, !Limits.chosenLeases.contains(lease) {
            let reason = "a lease of \(lease) ms is outside the range \(Limits.chosenLeases)"
            return respond(.error(FlotillaError(.invalidArgument, reason)), to: ticket)
        }
        if let refusal = refusalOfSession(by: server, on: ticket.link) {
            return respond(.error(refusal), to: ticket)
        }
        guard case .success(let index) = server.core.propose(count: 1) else {
            return respond(.error(notLeader(server)), to: ticket)
        }
        var body = ByteBuffer()
        if FormatRules(server.core.configuration.formatLevel).storesSessionLeases {
            body.writeText(home?.description ?? "")
            body.writeLittle(lease ?? UInt32(clamping: configuration.sessionLease.wholeMilliseconds))
        } else if let home {
            body.writeText(home.description)
        }
        append(.sessionRegister, body: body, at: index, for: server)
        server.sessions.waiters.add(ticket, for: (index, server.core.term))
        markDirty(server)
    }

    private func refusalOfSession(by server: HostedServer, on link: LinkID) -> FlotillaError? {
        guard let link = links[link] else { return FlotillaError(.unreachable, "the connection was closed") }
        if let refusal = refusalOfClients(by: server)
            ?? refusalForBackpressure(by: server, on: link, count: 1, bytes: EntryHeader.byteCount)
        {
            return refusal
        }
        let count = server.machine.sessions.count + server.sessions.waiters.count
        guard count >= configuration.sessionsPerCluster else { return nil }
        return FlotillaError(
            .busy, "\(server.creation.clusterName) has \(count) client sessions, which is its limit on \(identity.name)"
        )
    }

    /// Answers the requests whose session has begun, or can't begin any more by the entry that was appended for it.
    func answerSessions(of server: HostedServer) {
        guard !server.sessions.waiters.isEmpty else { return }
        // Another leader's entry may be there. The client can ask again without harm.
        let replaced = server.sessions.waiters.remove {
            server.core.logTerms.term(at: $0.awaited.index) != $0.awaited.term
        }
        respond(.error(notLeader(server)), to: replaced)
        for (ticket, entry) in server.sessions.waiters.remove(where: { $0.awaited.index <= server.applied }) {
            let id = entry.index.rawValue
            guard server.machine.sessions.contains(id) else {
                respond(.error(notLeader(server)), to: ticket)
                continue
            }
            server.sessions.lastSeen[id] = now
            if let link = links[ticket.link] { attach([id], of: server, to: link) }
            let lease = UInt32(clamping: lease(of: id, in: server).wholeMilliseconds)
            respond(.sessionOpened(SessionOpened(id: id, leaseMilliseconds: lease)), to: ticket)
        }
    }

    // MARK: Keeping alive

    /// Answers a keep-alive once a majority has confirmed the leader. A later leader then begins after the client has sent
    /// it, and grants a whole lease from there. Without that, a deposed leader would promise what it can't keep.

    func renew(_ sessions: [UInt64], _ correlation: UInt64, of server: HostedServer, over link: Link) {
        attach(sessions, of: server, to: link)
        for id in sessions where !server.machine.sessions.contains(id) && !knowsAllSessions(server) {
            // A follower notes them, too: it may lag behind, and sends messages to the clients of its node.
            guard server.sessions.earlyKeepAlives.count < configuration.sessionsPerCluster else { break }
            server.sessions.earlyKeepAlives[id] = EarlyKeepAlive(link: link.id, at: now)
        }
        guard server.core.role == .leader else {
            return respond(.error(notLeader(server)), to: link, correlation: correlation)
        }
        for id in sessions where server.machine.sessions.contains(id) { server.sessions.lastSeen[id] = now }
        if let refusal = refusalToKeep(sessions, by: server, isConfirmed: false) {
            return respond(.error(refusal), to: link, correlation: correlation)
        }
        // Only this kernel calls the closure, so it is alive then. A weak reference to the server would make each later
        // use of it slower.
        respondOnceConfirmed(server, to: link.id, correlation: correlation, needsMachine: true) {
            [unowned self, uid = server.uid] _ in
            guard let server = servers[uid] else {
                return .error(FlotillaError(.unknownServer, "the member was stopped or deleted"))
            }
            return refusalToKeep(sessions, by: server, isConfirmed: true).map(ClientResponse.error) ?? .done
        }
    }

    /// Why a client can't count on another lease for these sessions; `nil` if nothing is known against it.
    ///
    /// - Parameter isConfirmed: whether a majority has confirmed the leader. Before that, a session that is later than all
    ///   that the leader has applied may be that of a newer leader.
    private func refusalToKeep(_ sessions: [UInt64], by server: HostedServer, isConfirmed: Bool) -> FlotillaError? {
        let cluster = server.creation.clusterName
        let table = server.machine.sessions
        if let gone = sessions.first(where: { !table.contains($0) && (isConfirmed || wouldKnow($0, server)) }) {
            return FlotillaError(.sessionExpired, "session \(gone) of \(cluster) has expired or was closed")
        }
        return sessions.first(where: server.sessions.ending.contains).map {
            FlotillaError(.busy, "session \($0) of \(cluster) is ending")
        }
    }

    /// Whether a server has applied the entry that begins a session: the number of a session is the index of that entry.
    func wouldKnow(_ session: UInt64, _ server: HostedServer) -> Bool {
        server.failure == nil && server.hasMachine && session <= server.applied.rawValue
    }

    /// Only a leader that has applied everything from before its term knows which sessions there are.
    private func knowsAllSessions(_ server: HostedServer) -> Bool {
        server.core.readyToServe && server.applied >= server.core.commitIndex
    }

    /// Attaches clients whose keep-alives came before their sessions were known here.
    func attachEarlyClients(of server: HostedServer) {
        let leads = server.core.role == .leader
        for (id, keepAlive) in server.sessions.earlyKeepAlives.sorted(by: { $0.key < $1.key })
        where server.machine.sessions.contains(id) {
            server.sessions.earlyKeepAlives[id] = nil
            if leads { server.sessions.lastSeen[id] = now }
            guard let link = links[keepAlive.link] else { continue }
            attach([id], of: server, to: link)
            // Messages that this member was to send before are lost, and the client must know that.
            if !leads, !server.sessions.missed.contains(id) { sendEvents([.deposed], to: SessionID(id), of: server) }
        }
        // A follower never knows that it has all sessions. It lags by seconds at most, or the client sends another
        // keep-alive.
        if knowsAllSessions(server) {
            server.sessions.earlyKeepAlives = [:]
        } else if !leads {
            server.sessions.earlyKeepAlives = server.sessions.earlyKeepAlives.filter {
                now < $0.value.at + Self.earlyKeepAliveLifetime
            }
        }
    }

    /// How long a follower remembers the client of a session that it does not know.
    private static let earlyKeepAliveLifetime = Duration.seconds(5)

    // MARK: Ending

    /// Ends sessions because their client asks for it.
    func end(known sessions: [UInt64], of server: HostedServer) -> ClientResponse {
        if let refusal = refusalOfEntries(by: server) { return .error(refusal) }
        let living = sessions.filter { mayLive($0, in: server) && !server.sessions.ending.contains($0) }
        guard end(living, of: server) else {
            let reason = "commands of low priority that came before are not in the log of \(server.creation.id) yet"
            return .error(FlotillaError(.busy, reason))
        }
        return .done
    }

    /// Whether a session exists, or may begin with an entry that a new leader has not applied yet: its number is the
    /// index of that entry. A leader that still reads its state, or has halted, may know no session at all.
    private func mayLive(_ session: UInt64, in server: HostedServer) -> Bool {
        let known = server.failure == nil && server.hasMachine ? server.applied : .zero
        return server.machine.sessions.contains(session)
            || session > known.rawValue && session <= server.core.lastIndex.rawValue
    }

    /// Appends the end of sessions, even if the node has no room for commands: an end is short, and comes once.
    ///
    /// Commands of low priority came before the end, so they are appended before it. If they have to wait for room,
    /// their sessions do not end yet.
    ///
    /// - Returns: whether the ends of all these sessions are in the log.
    func end(_ ids: [UInt64], of server: HostedServer) -> Bool {
        guard !ids.isEmpty else { return true }
        appendAllWaitingCommands(of: server)
        let waiting = server.lowPriority.sessions
        let ready = ids.filter { !waiting.contains($0) }
        guard !ready.isEmpty, case .success(let index) = server.core.propose(count: 1) else { return false }
        var body = ByteBuffer()
        body.writeList(ready) { $0.writeLittle($1) }
        append(.sessionExpire, body: body, at: index, for: server)
        server.sessions.ending.formUnion(ready)
        markDirty(server)
        return ready.count == ids.count
    }
}

extension Duration {
    /// The whole milliseconds of a duration; 0 if it is not positive.
    fileprivate var wholeMilliseconds: UInt64 {
        let (seconds, attoseconds) = components
        return seconds < 0 ? 0 : UInt64(seconds) &* 1_000 &+ UInt64(max(0, attoseconds) / 1_000_000_000_000_000)
    }
}
