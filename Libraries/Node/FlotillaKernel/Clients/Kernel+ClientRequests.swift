import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Client requests other than commands and queries.
extension Kernel {
    func receive(_ request: ClientRequest, correlation: UInt64, on link: Link) {
        switch request {
        case .locate(let name, let waits, let timeout):
            locate(name, waits: waits, ticket(correlation, on: link, timeout: timeout))
        case .startCluster(let request):
            let ticket = ticket(correlation, on: link, timeout: request.timeoutMilliseconds)
            start(withOwnIdentity(request, from: link), ticket: ticket)
        case .listClusters(let name):
            list(for: ticket(correlation, on: link)) { .clusters($0.clusters(after: name)) }
        // Respond without queueing, because clients also use this request to check whether a connection works.
        case .listNodes(let name): respond(.nodes(nodes(after: name)), to: link, correlation: correlation)
        case .members(let uid):
            withServer(uid, link, correlation) { respond(members(of: $0), to: link, correlation: correlation) }
        case .overview(let server, let limit):
            list(for: ticket(correlation, on: link)) { .nodeOverview($0.overview(after: server, limit: limit)) }
        case .transferLeadership(let uid, let node, let timeout):
            let ticket = ticket(correlation, on: link, timeout: timeout)
            withServer(uid, link, correlation) { transfer($0, to: node, ticket) }
        case .triggerElection(let uid):
            withServer(uid, link, correlation) { server in
                triggerElection(of: server)
                respond(.done, to: link, correlation: correlation)
            }
        case .takeSnapshot(let uid, let timeout):
            let ticket = ticket(correlation, on: link, timeout: timeout)
            withServer(uid, link, correlation) { takeSnapshot(of: $0, for: ticket) }
        case .changeMembers(let uid, let change, let waits, let timeout):
            let ticket = ticket(correlation, on: link, timeout: timeout)
            withServer(uid, link, correlation) { changeMembers(of: $0, change, waits: waits, ticket) }
        case .openSession(let uid, let home, let timeout):
            let ticket = ticket(correlation, on: link, timeout: timeout)
            withServer(uid, link, correlation) { openSession(of: $0, home: home, lease: nil, for: ticket) }
        case .openSessionWithLease(let uid, let home, let timeout, let lease):
            let ticket = ticket(correlation, on: link, timeout: timeout)
            withServer(uid, link, correlation) { openSession(of: $0, home: home, lease: lease, for: ticket) }
        case .keepSessions(let uid, let sessions):
            withServer(uid, link, correlation) { renew(sessions, correlation, of: $0, over: link) }
        case .endSessions(let uid, let sessions):
            withServer(uid, link, correlation) {
                respond(end(known: sessions, of: $0), to: link, correlation: correlation)
            }
        case .auxCommand(let uid, let command, .askConsistently):
            withServer(uid, link, correlation) { askConsistently(command, correlation, of: $0, over: link) }
        case .auxCommand(let uid, let command, let call):
            let ticket = ticket(correlation, on: link, timeout: 0)
            withServer(uid, link, correlation) { serveAux(command, waits: call == .ask, of: $0, ticket) }
        case .deleteCluster(let uid, let timeout):
            let ticket = ticket(correlation, on: link, timeout: timeout)
            withServer(uid, link, correlation) { deleteCluster(of: $0, ticket) }
        case .controlServer(let name, let action, let timeout):
            control(name, action, ticket(correlation, on: link, timeout: timeout))
        case .awaitApplied(let uid, let entry, let timeout):
            let ticket = ticket(correlation, on: link, timeout: timeout)
            withServer(uid, link, correlation) { awaitApplied(entry, by: $0, ticket) }
        case .readEntry(let uid, let index, let timeout):
            let ticket = ticket(correlation, on: link, timeout: timeout)
            withServer(uid, link, correlation) { server in
                serve(ticket, by: server) { $0.readEntry(at: index, of: server, ticket) }
            }
        case .startServer(let request):
            let ticket = ticket(correlation, on: link, timeout: request.timeoutMilliseconds)
            whenFleetIsKnown(ticket) { $0.start(request, ticket) }
        case .meetNode(let name, let address, let timeout):
            meetNode(name, at: address, ticket(correlation, on: link, timeout: timeout))
        case .forgetNode(let name, let nodes, let isTrial, let timeout):
            let ticket = ticket(correlation, on: link, timeout: timeout)
            if nodes.isEmpty {
                respond(identitiesToForget(of: name), to: ticket)
            } else {
                forgetNode(name, nodes, isTrial: isTrial, ticket)
            }
        case .listVersions: list(for: ticket(correlation, on: link)) { .versions($0.versions) }
        case .approveVersions(let versions): approve(versions, ticket(correlation, on: link))
        case .rebuildNode(let name):
            let (response, ticket) = (rebuild(name), ticket(correlation, on: link))
            guard response == .done else { return respond(response, to: ticket) }
            respondOnceRosterIsSaved(to: ticket, wantsRoster: false)
        case .fleet(let request): receive(request, correlation: correlation, on: link)
        case .archive(let request): receive(request, correlation: correlation, on: link)
        }
    }

    /// Responds to a request whose cost grows with the number of members or nodes. The request is queued if the event
    /// loop is busy.
    func list(for ticket: RequestTicket, _ response: @escaping (Kernel) -> ClientResponse) {
        serve(ticket, by: nil) { $0.respond(response($0), to: ticket) }
    }

    func ticket(_ correlation: UInt64, on link: Link, timeout: UInt32 = .max) -> RequestTicket {
        // Cap the timeout at one minute. A client that wants to wait longer repeats the request.
        RequestTicket(link: link.id, correlation: correlation, deadline: now + .milliseconds(Int(min(timeout, 60_000))))
    }

    func withServer(
        _ uid: ServerUID, _ link: Link, _ correlation: UInt64, _ body: (HostedServer) -> Void
    ) {
        guard let server = servers[uid] else {
            let error = FlotillaError(.unknownServer, "node \(identity.name) hosts no member \(uid)")
            return respond(.error(error), to: link, correlation: correlation)
        }
        body(server)
    }

    /// Fails the waiting requests whose timeout has expired, and retries the queued membership changes.
    func checkWaitingRequests() {
        for server in trackedServers where !server.isObsolete {
            let untransferred = FlotillaError(.timeout, "the leadership transfer has not finished in time")
            respond(.error(untransferred), to: server.transferWaiters.removeExpired(at: now))
            let unsaved = FlotillaError(.timeout, "the snapshot has not become durable in time")
            respond(.error(unsaved), to: server.snapshotWaiters.removeExpired(at: now))
            checkChangeWaiters(of: server)
            if !server.waitingChanges.isEmpty { retryWaitingChanges(of: server) }
            for (ticket, entry) in server.applyWaiters.removeExpired(at: now) {
                let reason = "\(server.creation.id) has not applied entry \(entry.index) in time"
                respond(.error(FlotillaError(.timeout, reason)), to: ticket)
            }
            guard !server.locateWaiters.isEmpty else { continue }
            _ = server.locateWaiters.remove { links[$0.ticket.link] == nil }
            let error = FlotillaError(.noLeader, "no leader of \(server.creation.clusterName) is known")
            respond(.error(error), to: server.locateWaiters.removeExpired(at: now))
        }
    }
}
