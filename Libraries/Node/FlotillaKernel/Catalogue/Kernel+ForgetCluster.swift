import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Releases a cluster's name when an operator removes the cluster without deleting it through its leader. Unreachable
/// nodes and empty data directories never release a name automatically.
extension Kernel {
    /// Releases the cluster's name if the member that an operator has just deleted was the cluster's last member.
    ///
    /// - Parameter wasAlone: whether the member was known to be the only member. If not, the name is released only
    ///   after all nodes confirm that they host no other member.
    func releaseIfLast(_ creation: ServerCreation, wasAlone: Bool) {
        guard founding.usesCatalogue else { return }
        guard !wasAlone else { return registrar.add(.init(change: .release(creation.clusterID))) }
        askAllNodes(PeerMessage.NameQuestion(name: creation.clusterName), for: .release(creation.clusterID))
    }

    func decideRelease(of cluster: ClusterID, holders: [ServerSummary], silent: [Roster.Node]) {
        if silent.isEmpty, !holders.contains(where: { $0.cluster == cluster }) {
            registrar.add(.init(change: .release(cluster)))
        }
    }

    /// Handles `cluster forget`, with which an operator declares that a cluster is permanently lost and releases its
    /// name.
    func forgetCluster(_ name: ClusterName, isForced: Bool, _ ticket: RequestTicket) {
        guard founding.usesCatalogue else { return forget([], named: name, isForced: isForced, ticket) }
        askCatalogue(about: name, for: .forget(isForced: isForced, ticket), timeout: ticket.deadline - now)
    }

    /// Continues `cluster forget` by asking all nodes whether they host a member with the name. Only the `clusters`
    /// that the catalogue returned beforehand are released, so a cluster that starts in the meantime keeps its name.
    func forget(_ clusters: [ClusterID]?, named name: ClusterName, isForced: Bool, _ ticket: RequestTicket) {
        guard let clusters else {
            return engine.respond(.error(FlotillaError(.noLeader, doubt(about: name))), to: ticket)
        }
        askAllNodes(PeerMessage.NameQuestion(name: name), for: .forget(clusters, isForced: isForced, ticket))
    }

    func decideForgetting(
        _ clusters: [ClusterID], named name: ClusterName, holders: [ServerSummary], silent: [Roster.Node],
        _ ticket: RequestTicket
    ) {
        func refuse(_ code: FlotillaError.Code, _ reason: String) {
            engine.respond(.error(FlotillaError(code, reason)), to: ticket)
        }
        if let holder = holders.first {
            guard !holder.isStaged else { return refuse(.refused, nameIsHeld(by: holder).message) }
            return refuse(
                .refused, "\(holder.id) still exists: delete the cluster, or that member (flotilla server delete)")
        }
        guard !clusters.isEmpty else { return refuse(.unknownCluster, "the catalogue has no cluster \(name)") }
        guard silent.isEmpty else {
            return refuse(
                .refused,
                "these nodes are unreachable, and may have \(name): \(list(silent)). Wait for them, or add --force"
            )
        }
        for cluster in clusters { registrar.add(.init(change: .release(cluster))) }
        askCatalogue(about: name, for: .forgotten(clusters, ticket), timeout: ticket.deadline - now)
    }
}
