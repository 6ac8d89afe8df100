import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Why a node asks the catalogue for the clusters of a name.
enum CataloguePurpose {
    /// A client's search has found no holder.
    case search(ClusterSearch, RequestTicket)
    /// A server claims the name before its cluster's first election.
    case claim(GateAttempt)
    /// An operator wants the name freed. The first question finds its clusters, and the second follows their release.
    case forget(isForced: Bool, RequestTicket)
    case forgotten([ClusterID], RequestTicket)
}

/// Every node is a client of the catalogue. It claims names, registers the clusters that it leads, and releases those whose
/// deletion it has stored.
extension Kernel {
    /// How long a question waits for a catalogue without a leader. That is enough for an election.
    var cataloguePatience: Duration { configuration.raft.electionTimeout * 2 }

    /// How many changes fit into one command, even with the longest names.
    var catalogueBatchSize: Int { min(max(2, configuration.commandBytes / 320), 200) }

    func askCatalogue(
        about name: ClusterName, after change: CatalogueBatch.Change? = nil, for purpose: CataloguePurpose,
        patience: Duration
    ) {
        registrar.add(.init(change: change, question: .init(name: name, purpose: purpose, deadline: now + patience)))
    }

    /// Registers a leader's cluster, once for each catalogue. It may be older than that, or have started without it.
    func register(_ server: HostedServer) {
        guard server.registeredEpoch != registrar.epoch, registrar.target != nil, server.core.readyToServe else {
            return
        }
        server.registeredEpoch = registrar.epoch
        guard !server.isCatalogue else { return }
        let row = Registration(name: server.creation.clusterName, cluster: server.clusterID)
        registrar.add(.init(change: server.isRestored ? .replace(row) : .add(row)))
    }

    /// Follows the catalogue's leader, and gives up questions that it does not answer.
    func checkRegistrar() {
        guard founding.usesCatalogue else { return registrar.expectLeader(at: now) }
        aimRegistrar()
        for question in registrar.removeExpired(at: now, patience: cataloguePatience) { answer(question, nil) }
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

    /// Sends the next batch. Deletions come first, so that their names can be claimed at once.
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
        // A registration must not follow the deletion of its server.
        changes += items.compactMap(\.change).filter { $0.registration.map { hasAnything(of: $0.cluster) } ?? true }
        let batch = CatalogueBatch(node: identity.id, stamp: stamp, changes: changes)
        send(.catalogueRequest(target.catalogue, batch, items.compactMap(\.question?.name)), to: target.node)
    }

    /// What the catalogue must be told of a remembered deletion; `nil` if the cluster lives.
    func change(forDeleted cluster: ClusterID) -> CatalogueBatch.Change? {
        guard deletions.isGone(cluster), servers[cluster] == nil else { return nil }
        return deletions.end(of: cluster) == nil ? .withdraw(cluster) : .release(cluster)
    }

    func receiveFromCatalogue(_ rows: [[ClusterID]]?, for stamp: CatalogueBatch.Stamp) {
        // A node that has promised a census no longer believes the old catalogue.
        aimRegistrar()
        for (question, clusters) in registrar.receive(rows, for: stamp) { answer(question, clusters) }
    }

    /// - Parameter clusters: `nil` if the catalogue has not answered.
    private func answer(_ question: Registrar<CataloguePurpose>.Question, _ clusters: [ClusterID]?) {
        let name = question.name
        switch question.purpose {
        case .search(var search, let ticket):
            search.isRegistered = clusters?.isEmpty == false
            if clusters != [] {
                search.obstacle = clusters == nil ? doubt(about: name) : nameIsRegistered(name).message
            }
            endSearch(search, ticket)
        case .claim(let attempt): decideClaim(attempt, registered: clusters)
        case .forget(let isForced, let ticket): forget(clusters, named: name, isForced: isForced, ticket)
        case .forgotten(let released, let ticket):
            let error = FlotillaError(
                .outcomeUnknown, "the catalogue has not confirmed that the name \(name) is released")
            respond(clusters?.contains(where: released.contains) == false ? .done : .error(error), to: ticket)
        }
    }

    func nameIsRegistered(_ name: ClusterName) -> FlotillaError {
        FlotillaError(
            .clusterExists,
            """
            cluster \(name) exists, but is unreachable: no reachable node has a member. Start its nodes or restore it. \
            If its data is permanently lost: flotilla cluster forget \(name)
            """)
    }

    /// Why no cluster is created while the catalogue does not answer.
    func doubt(about name: ClusterName) -> String {
        let cause =
            registrar.target == nil
            ? "has no leader, and \(obstacleToCensus ?? "is being renewed")" : "does not respond"
        return "can't determine whether cluster \(name) already exists: the catalogue of names \(cause)"
    }
}
