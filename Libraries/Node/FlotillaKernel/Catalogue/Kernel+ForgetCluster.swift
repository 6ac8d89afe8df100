import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Names that an operator frees without deleting the cluster through its leader. Silence and empty disks free no name.
extension Kernel {
    /// An operator has deleted a server. That frees the name if it was the last one.
    ///
    /// - Parameter wasAlone: whether it was known to be the only member. Otherwise all nodes must deny having another.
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

    /// An operator says that a cluster is gone for good.
    func forgetCluster(_ name: ClusterName, isForced: Bool, _ ticket: RequestTicket) {
        guard founding.usesCatalogue else { return forget([], named: name, isForced: isForced, ticket) }
        askCatalogue(about: name, for: .forget(isForced: isForced, ticket), patience: ticket.deadline - now)
    }

    /// The nodes are asked after the catalogue, so a cluster that is started meanwhile keeps its name.
    func forget(_ clusters: [ClusterID]?, named name: ClusterName, isForced: Bool, _ ticket: RequestTicket) {
        guard let clusters else { return respond(.error(FlotillaError(.noLeader, doubt(about: name))), to: ticket) }
        askAllNodes(PeerMessage.NameQuestion(name: name), for: .forget(clusters, isForced: isForced, ticket))
    }

    func decideForgetting(
        _ clusters: [ClusterID], named name: ClusterName, holders: [ServerSummary], silent: [Roster.Node],
        _ ticket: RequestTicket
    ) {
        func refuse(_ code: FlotillaError.Code, _ reason: String) {
            respond(.error(FlotillaError(code, reason)), to: ticket)
        }
        if let holder = holders.first {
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
        askCatalogue(about: name, for: .forgotten(clusters, ticket), patience: ticket.deadline - now)
    }
}
