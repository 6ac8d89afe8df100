import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Opens, renews and closes client sessions. Sessions are opened and closed by log entries. Only the leader decides
/// whether a client is alive, based on the client's keep-alive requests.
extension Engine {
    // MARK: Opening

    /// Appends the entry that opens a session. The client receives the response when the entry is applied.
    ///
    /// - Parameter lease: the session lease in milliseconds, or `nil` for this node's default.
    package func openSession(of server: HostedServer, home: NodeName?, lease: UInt32?, for ticket: RequestTicket) {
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

    /// Responds to the requests to open a session whose entry has been applied or overwritten.
    func answerSessions(of server: HostedServer) {
        guard !server.sessions.waiters.isEmpty else { return }
        // Fail the requests whose entry was overwritten by another leader. The client can safely retry.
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

    /// Handles a keep-alive, and responds once a majority has confirmed that `server` is still the leader.
    ///
    /// The confirmation guarantees that any later leader takes office after the client sent the keep-alive, and grants
    /// a full lease from then. Without the confirmation, a deposed leader could promise a lease that the new leader
    /// does not honour.

    package func renew(_ sessions: [UInt64], _ correlation: UInt64, of server: HostedServer, over link: Link) {
        attach(sessions, of: server, to: link)
        for id in sessions where !server.machine.sessions.contains(id) && !knowsAllSessions(server) {
            // Remember the keep-alive until this member has applied the entry that opens the session. Followers also
            // remember keep-alives, because a follower may lag, and it sends some of the state machine's messages to
            // the clients on its own node.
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
        // Capturing `self` as `unowned` is safe, because only this engine calls the closure. Capture the member's UID,
        // because a weak reference would slow down every later use of the member.
        respondOnceConfirmed(server, to: link.id, correlation: correlation, needsMachine: true) {
            [unowned self, uid = server.uid] _ in
            guard let server = servers[uid] else {
                return .error(FlotillaError(.unknownServer, "the member was stopped or deleted"))
            }
            return refusalToKeep(sessions, by: server, isConfirmed: true).map(ClientResponse.error) ?? .done
        }
    }

    /// Returns the error for a keep-alive if one of `sessions` has expired or is being closed, and otherwise `nil`.
    ///
    /// - Parameter isConfirmed: whether a majority has confirmed the leader. Until then, an unknown session whose ID is
    ///   above the applied index is not reported as expired, because a newer leader may have opened it.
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

    /// Returns whether `server` has applied the log far enough to know whether `session` exists. A session's ID is the
    /// index of the entry that opened the session.
    func wouldKnow(_ session: UInt64, _ server: HostedServer) -> Bool {
        server.failure == nil && server.hasMachine && session <= server.applied.rawValue
    }

    /// Returns whether `server` knows all existing sessions, which is true only for a leader that has applied all
    /// entries of earlier terms.
    private func knowsAllSessions(_ server: HostedServer) -> Bool {
        server.core.readyToServe && server.applied >= server.core.commitIndex
    }

    /// Attaches the connections of clients whose keep-alives arrived before this member had applied the entry that
    /// opens their session.
    func attachEarlyClients(of server: HostedServer) {
        let leads = server.core.role == .leader
        for (id, keepAlive) in server.sessions.earlyKeepAlives.sorted(by: { $0.key < $1.key })
        where server.machine.sessions.contains(id) {
            server.sessions.earlyKeepAlives[id] = nil
            if leads { server.sessions.lastSeen[id] = now }
            guard let link = links[keepAlive.link] else { continue }
            attach([id], of: server, to: link)
            // A follower has dropped any earlier messages for this session, so send `deposed` to tell the client about
            // the gap.
            if !leads, !server.sessions.missed.contains(id) { sendEvents([.deposed], to: SessionID(id), of: server) }
        }
        // Discard the remaining keep-alives. A follower can never tell that it knows all sessions, so it discards them
        // by age. If the follower lags for longer, the client sends another keep-alive.
        if knowsAllSessions(server) {
            server.sessions.earlyKeepAlives = [:]
        } else if !leads {
            server.sessions.earlyKeepAlives = server.sessions.earlyKeepAlives.filter {
                now < $0.value.at + Self.earlyKeepAliveLifetime
            }
        }
    }

    /// How long a follower remembers a keep-alive for a session that it has not applied yet.
    private static let earlyKeepAliveLifetime = Duration.seconds(5)

    // MARK: Closing

    /// Closes sessions at their client's request. Sessions that do not exist or are already being closed are ignored.
    package func end(known sessions: [UInt64], of server: HostedServer) -> ClientResponse {
        if let refusal = refusalOfEntries(by: server) { return .error(refusal) }
        let living = sessions.filter { mayLive($0, in: server) && !server.sessions.ending.contains($0) }
        guard end(living, of: server) else {
            let reason = "earlier commands are not in the log of \(server.creation.id) yet"
            return .error(FlotillaError(.busy, reason))
        }
        return .done
    }

    /// Returns whether `session` exists, or may be opened by an entry that is in the log but not applied yet. A
    /// session's ID is the index of that entry. If the leader has halted or is still restoring its snapshot, the whole
    /// log is treated as unapplied.
    private func mayLive(_ session: UInt64, in server: HostedServer) -> Bool {
        let known = server.failure == nil && server.hasMachine ? server.applied : .zero
        return server.machine.sessions.contains(session)
            || session > known.rawValue && session <= server.core.lastIndex.rawValue
    }

    /// Appends an entry that closes the sessions `ids`. Backpressure does not apply, because the entry is short and is
    /// written only once per session.
    ///
    /// Queued commands arrived earlier, so they are appended first. A session is not closed yet if it has
    /// commands that are still waiting for memory, disk space or the state machine.
    ///
    /// - Returns: whether all of the sessions are closed by the appended entry.
    func end(_ ids: [UInt64], of server: HostedServer) -> Bool {
        guard !ids.isEmpty else { return true }
        appendAllWaitingCommands(of: server)
        let waiting = server.lowPriority.sessions.union(server.delayed.sessions)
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
