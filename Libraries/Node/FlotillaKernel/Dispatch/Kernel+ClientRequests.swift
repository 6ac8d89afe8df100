import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Client requests other than commands and queries.
extension Kernel {
    func receive(_ request: ClientRequest, correlation: UInt64, on link: Link) {
        switch request {
        case .locate(let name, let waits, let timeout):
            locate(name, waits: waits, engine.ticket(correlation, on: link, timeout: timeout))
        case .startCluster(let request):
            let ticket = engine.ticket(correlation, on: link, timeout: request.timeoutMilliseconds)
            start(engine.withOwnIdentity(request, from: link), ticket: ticket)
        case .listClusters(let name):
            list(for: engine.ticket(correlation, on: link)) { .clusters($0.clusters(after: name)) }
        // Respond without queueing, because clients also use this request to check whether a connection works.
        case .listNodes(let name): engine.respond(.nodes(nodes(after: name)), to: link, correlation: correlation)
        case .members(let uid):
            withServer(uid, link, correlation) { engine.respond(members(of: $0), to: link, correlation: correlation) }
        case .overview(let server, let limit):
            list(for: engine.ticket(correlation, on: link)) { .nodeOverview($0.overview(after: server, limit: limit)) }
        case .transferLeadership(let uid, let node, let timeout):
            let ticket = engine.ticket(correlation, on: link, timeout: timeout)
            withServer(uid, link, correlation) { transfer($0, to: node, ticket) }
        case .triggerElection(let uid):
            withServer(uid, link, correlation) { server in
                triggerElection(of: server)
                engine.respond(.done, to: link, correlation: correlation)
            }
        case .takeSnapshot(let uid, let timeout):
            let ticket = engine.ticket(correlation, on: link, timeout: timeout)
            withServer(uid, link, correlation) { engine.takeSnapshot(of: $0, for: ticket) }
        case .changeMembers(let uid, let change, let waits, let timeout):
            let ticket = engine.ticket(correlation, on: link, timeout: timeout)
            withServer(uid, link, correlation) { changeMembers(of: $0, change, waits: waits, ticket) }
        case .openSession(let uid, let home, let timeout):
            let ticket = engine.ticket(correlation, on: link, timeout: timeout)
            withServer(uid, link, correlation) { engine.openSession(of: $0, home: home, lease: nil, for: ticket) }
        case .openSessionWithLease(let uid, let home, let timeout, let lease):
            let ticket = engine.ticket(correlation, on: link, timeout: timeout)
            withServer(uid, link, correlation) { engine.openSession(of: $0, home: home, lease: lease, for: ticket) }
        case .keepSessions(let uid, let sessions):
            withServer(uid, link, correlation) { engine.renew(sessions, correlation, of: $0, over: link) }
        case .endSessions(let uid, let sessions):
            withServer(uid, link, correlation) {
                engine.respond(engine.end(known: sessions, of: $0), to: link, correlation: correlation)
            }
        case .auxCommand(let uid, let command, .askConsistently):
            withServer(uid, link, correlation) { engine.askConsistently(command, correlation, of: $0, over: link) }
        case .auxCommand(let uid, let command, let call):
            let ticket = engine.ticket(correlation, on: link, timeout: 0)
            withServer(uid, link, correlation) { engine.serveAux(command, waits: call == .ask, of: $0, ticket) }
        case .deleteCluster(let uid, let timeout):
            let ticket = engine.ticket(correlation, on: link, timeout: timeout)
            withServer(uid, link, correlation) { deleteCluster(of: $0, ticket) }
        case .controlServer(let name, let action, let timeout):
            control(name, action, engine.ticket(correlation, on: link, timeout: timeout))
        case .awaitApplied(let uid, let entry, let timeout):
            let ticket = engine.ticket(correlation, on: link, timeout: timeout)
            withServer(uid, link, correlation) { engine.awaitApplied(entry, by: $0, ticket) }
        case .readEntry(let uid, let index, let timeout):
            let ticket = engine.ticket(correlation, on: link, timeout: timeout)
            withServer(uid, link, correlation) { engine.serveEntry(at: index, of: $0, ticket) }
        case .startServer(let request):
            let ticket = engine.ticket(correlation, on: link, timeout: request.timeoutMilliseconds)
            whenFleetIsKnown(ticket) { $0.start(request, ticket) }
        case .meetNode(let name, let address, let timeout):
            meetNode(name, at: address, engine.ticket(correlation, on: link, timeout: timeout))
        case .forgetNode(let name, let nodes, let isDryRun, let timeout):
            let ticket = engine.ticket(correlation, on: link, timeout: timeout)
            if nodes.isEmpty {
                engine.respond(identitiesToForget(of: name), to: ticket)
            } else {
                forgetNode(name, nodes, isDryRun: isDryRun, ticket)
            }
        case .listVersions: list(for: engine.ticket(correlation, on: link)) { .versions($0.versions) }
        case .approveVersions(let versions): approve(versions, engine.ticket(correlation, on: link))
        case .rebuildNode(let name):
            let (response, ticket) = (rebuild(name), engine.ticket(correlation, on: link))
            guard response == .done else { return engine.respond(response, to: ticket) }
            respondOnceRosterIsSaved(to: ticket, wantsRoster: false)
        case .fleet(let request): receive(request, correlation: correlation, on: link)
        case .archive(let request): receive(request, correlation: correlation, on: link)
        }
    }

    /// Responds to a request whose cost grows with the number of members or nodes. The request is queued if the event
    /// loop is busy.
    func list(for ticket: RequestTicket, _ response: @escaping (Kernel) -> ClientResponse) {
        engine.serveForNode(ticket) { [unowned self] in $0.respond(response(self), to: ticket) }
    }

    func withServer(
        _ uid: ServerUID, _ link: Link, _ correlation: UInt64, _ body: (HostedServer) -> Void
    ) {
        guard let server = servers[uid] else {
            let error = FlotillaError(.unknownServer, "node \(identity.name) hosts no member \(uid)")
            return engine.respond(.error(error), to: link, correlation: correlation)
        }
        body(server)
    }

    /// Fails the waiting requests whose timeout has expired, and retries the queued membership changes.
    func checkWaitingRequests() {
        for server in engine.trackedServers where !server.isObsolete {
            engine.expireTransferAndSnapshotRequests(of: server)
            checkChangeWaiters(of: server)
            if !server.fleet.waitingChanges.isEmpty { retryWaitingChanges(of: server) }
            engine.expireApplyWaiters(of: server)
            guard !server.fleet.locateWaiters.isEmpty else { continue }
            _ = server.fleet.locateWaiters.remove { engine.links[$0.ticket.link] == nil }
            let error = FlotillaError(.noLeader, "no leader of \(server.creation.clusterName) is known")
            engine.respond(.error(error), to: server.fleet.locateWaiters.removeExpired(at: now))
        }
    }
}
