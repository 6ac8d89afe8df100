import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// The reason why a node looks up a cluster name in the catalogue, which determines how the reply is handled.
enum CataloguePurpose {
    /// A client is searching for a cluster, and no reachable node hosts a member with that name.
    case search(ClusterSearch, RequestTicket)
    /// A member claims the name before its cluster's first election.
    case claim(GateAttempt)
    /// An operator has run `cluster forget`. This first lookup finds the clusters with the name, and a second lookup
    /// (`forgotten`) confirms their release.
    case forget(isForced: Bool, RequestTicket)
    case forgotten([ClusterID], RequestTicket)
    /// A staged member reserves its name before it deletes the old cluster.
    case restore(HostedServer)
}

/// Makes every node a client of the catalogue. The node claims names for new clusters, registers the clusters whose
/// leader it hosts, and releases the names of clusters whose deletion it has stored.
extension Kernel {
    /// How long a lookup waits while the catalogue has no leader. The time is long enough for an election.
    var catalogueTimeout: Duration { configuration.raft.electionTimeout * 2 }

    /// How many changes fit into one command, even with the longest names.
    var catalogueBatchSize: Int { min(max(2, configuration.commandBytes / 320), 200) }

    func askCatalogue(
        about name: ClusterName, after change: CatalogueBatch.Change? = nil, for purpose: CataloguePurpose,
        timeout: Duration
    ) {
        registrar.add(.init(change: change, question: .init(name: name, purpose: purpose, deadline: now + timeout)))
    }

    /// Registers the cluster of the leader `server`, once per catalogue. The registration may be missing because the
    /// cluster is older than the catalogue, or was started without it.
    func register(_ server: HostedServer) {
        guard server.fleet.registeredEpoch != registrar.epoch, registrar.target != nil,
            server.core.readyToServe || server.isFrozen
        else {
            return
        }
        server.fleet.registeredEpoch = registrar.epoch
        guard !server.isCatalogue else { return }
        let row = Registration(name: server.creation.clusterName, cluster: server.clusterID)
        registrar.add(.init(change: server.isRestored ? .replace(row) : .add(row)))
    }

    /// Makes the `registrar`, which queues this node's requests to the catalogue, send to the catalogue's current
    /// leader. Also fails the name lookups that have timed out.
    func checkRegistrar() {
        guard founding.usesCatalogue else { return registrar.expectLeader(at: now) }
        aimRegistrar()
        for question in registrar.removeExpired(at: now, timeout: catalogueTimeout) { answer(question, nil) }
    }

    private func aimRegistrar() {
        guard let catalogue = rosterBook.summary.catalogue, let (node, term) = deadNodeDetector.leader(of: catalogue)
        else {
            return registrar.aim(at: nil, now: now)
        }
        let connection = peersByID[node]?.counters.connections ?? 0
        registrar.aim(at: .init(catalogue: catalogue, node: node, term: term, connection: connection), now: now)
    }

    var hasCatalogueBatch: Bool { registrar.hasBatch(deletionsEnd: deletions.nextNumber) }

    /// Sends the next batch of changes and lookups to the catalogue's leader. Deletions come first in the batch, so
    /// that their names can be claimed again immediately.
    func sendCatalogueBatch() {
        guard let target = registrar.target else { return }
        var changes: [CatalogueBatch.Change] = []
        var next = registrar.nextDeletion
        while changes.count < catalogueBatchSize / 2, next < deletions.nextNumber {
            let found = deletions.cluster(from: next)
            next = found.map { $0.number + 1 } ?? deletions.nextNumber
            if let change = (found?.cluster).flatMap(change(forDeleted:)) { changes.append(change) }
        }
        let (stamp, items) = registrar.beginBatch(of: catalogueBatchSize - changes.count, deletionsEnd: next)
        // Drop the registrations of clusters whose local member has been deleted, because they would undo the release
        // of the name.
        changes += items.compactMap(\.change).filter {
            $0.registration.map { engine.hasAnything(of: $0.cluster) } ?? true
        }
        let batch = CatalogueBatch(node: identity.id, stamp: stamp, changes: changes)
        send(.catalogueRequest(target.catalogue, batch, items.compactMap(\.question?.name)), to: target.node)
    }

    /// Returns the catalogue change for a deletion that this node has recorded: a release of the name, or a withdrawal
    /// of this node's claim. Returns `nil` if the cluster still exists.
    func change(forDeleted cluster: ClusterID) -> CatalogueBatch.Change? {
        guard deletions.isGone(cluster), servers[cluster] == nil else { return nil }
        return deletions.end(of: cluster) == nil ? .withdraw(cluster) : .release(cluster)
    }

    func receiveFromCatalogue(_ rows: [[ClusterID]]?, for stamp: CatalogueBatch.Stamp) {
        // First update which catalogue the `registrar` uses. If this node has joined the creation of a new catalogue (a
        // census) since it sent the batch, the node must ignore the reply of the old catalogue.
        aimRegistrar()
        for (question, clusters) in registrar.receive(rows, for: stamp) { answer(question, clusters) }
    }

    /// Continues the operation that was waiting for a name lookup in the catalogue.
    ///
    /// - Parameter clusters: the clusters that have the name, or `nil` if the catalogue did not respond.
    private func answer(_ question: Registrar<CataloguePurpose>.Question, _ clusters: [ClusterID]?) {
        let name = question.name
        switch question.purpose {
        case .search(var search, let ticket):
            search.isRegistered = clusters?.isEmpty == false
            if clusters != [] {
                search.obstacle = clusters == nil ? doubt(about: name) : nameIsRegistered(name).message
            }
            endSearch(search, for: name, ticket)
        case .restore(let server): continueRestore(of: server, registered: clusters ?? [])
        case .claim(let attempt): decideClaim(attempt, registered: clusters)
        case .forget(let isForced, let ticket): forget(clusters, named: name, isForced: isForced, ticket)
        case .forgotten(let released, let ticket):
            let error = FlotillaError(
                .outcomeUnknown, "the catalogue has not confirmed that the name \(name) is released")
            engine.respond(clusters?.contains(where: released.contains) == false ? .done : .error(error), to: ticket)
        }
    }

    func nameIsRegistered(_ name: ClusterName) -> FlotillaError {
        FlotillaError(
            .clusterExists,
            """
            cluster \(name) exists, but is unreachable: no reachable node has a member. Start its nodes or restore it. \
            If its data is permanently lost: \(command: "flotilla cluster forget \(name)")
            """)
    }

    /// Returns the error message that explains why a name cannot be checked while the catalogue is unavailable.
    func doubt(about name: ClusterName) -> String {
        let cause =
            registrar.target == nil
            ? "has no leader, and \(obstacleToCensus ?? "is being renewed")" : "does not respond"
        return "can't determine whether cluster \(name) already exists: the catalogue of names \(cause)"
    }
}
