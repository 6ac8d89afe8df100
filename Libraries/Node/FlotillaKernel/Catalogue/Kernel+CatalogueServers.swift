import FlotillaAccess
import FlotillaConsensus
import FlotillaFleet
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Manages this node's members of the catalogue. They are ordinary Raft members, except that clients can neither list
/// nor address them.
extension Kernel {
    /// This node's member of the current catalogue, or `nil` if the node hosts none.
    package var catalogueServer: HostedServer? { rosterBook.summary.catalogue.flatMap { servers[$0] } }

    func refusalOfCatalogue(_ place: RequestPlace) -> FlotillaError? {
        engine.cluster(of: place)?.isCatalogue == true
            ? FlotillaError(.refused, "only nodes use the catalogue of names") : nil
    }

    /// On the catalogue's leader, commits the changes that a node has sent, and then looks up `names` with a
    /// linearizable read. Replies with `nil` if this node cannot serve the request.
    func serve(_ batch: CatalogueBatch, lookingUp names: [ClusterName], in catalogue: ClusterID) {
        guard let server = catalogueServer, server.clusterID == catalogue, engine.mayAppend(server),
            server.core.readyToServe,
            !server.cannotServe, let state = server.catalogue, batch.changes.isEmpty || !engine.isFull
        else { return send(.catalogueReply(batch.stamp, nil), to: batch.node) }
        if !batch.changes.isEmpty {
            var needed = batch
            if server.applied == server.core.lastIndex {
                needed.changes = Array(batch.changes.drop(while: state.isNeedless))
            }
            append(needed, to: server)
        }
        // Capturing `self` as `unowned` is safe, because only this kernel's engine calls the closure.
        engine.lookConsistently(at: server, asLeaderAfter: server.core.lastIndex) { [unowned self] result in
            guard case .success(let found) = result, let state = (found.machine as? MachineHost<Catalogue>)?.state,
                batch.changes.isEmpty || state.hasApplied(batch)
            else { return send(.catalogueReply(batch.stamp, nil), to: batch.node) }
            let rows = names.map { Array(state.clusters(named: $0).prefix(Limits.members)) }
            send(.catalogueReply(batch.stamp, rows), to: batch.node)
        }
    }

    func append(_ batch: CatalogueBatch, to server: HostedServer) {
        var command = ByteBuffer()
        batch.encode(into: &command)
        engine.appendMachineCommand(command, .none, for: server)
    }

    /// Deletes local members of earlier catalogues, and catalogue members that are lost or removed. Waits until the
    /// current catalogue has a leader, because a census may need the old members to rebuild the catalogue.
    func tidyCatalogues() {
        guard let current = rosterBook.summary.catalogue, registrar.target?.catalogue == current, rosterBook.isSaved
        else { return }
        for server in servers.catalogues where server.clusterID != current || server.core.isRemoved {
            if !engine.hasUncancellableJob(server) { delete(server) }
        }
        for cluster in servers.lost.filter(\.isCatalogue).compactMap(\.creation?.clusterID).sorted() {
            deleteLostServers(of: cluster)
        }
    }

    /// The state of the catalogue if this node's member is the leader and has applied all entries of earlier terms, or
    /// otherwise `nil`.
    private var ledCatalogue: Catalogue? {
        catalogueServer.flatMap { $0.core.readyToServe && $0.appliedTerm == $0.core.term ? $0.catalogue : nil }
    }

    func registeredNames(after last: ClusterName?) -> ClientResponse {
        guard founding.usesCatalogue else {
            return .error(FlotillaError(.unsupported, "the fleet has no catalogue of names yet"))
        }
        return ledCatalogue.map { .clusters($0.page(after: last)) }
            ?? .error(FlotillaError(.notLeader, "node \(identity.name) is not the leader of the catalogue of names"))
    }

    /// The metrics about the catalogue that are included in the node's overview.
    var catalogueValues: [NamedValue] {
        let server = catalogueServer.flatMap { $0.core.isRemoved ? nil : $0 }
        let isSound = server.map {
            $0.core.configuration.isVoter($0.uid) && engine.knownLeader(of: $0) != nil && !$0.cannotServe
        }
        return [
            NamedValue(.catalogueUnreachable, founding.usesCatalogue && registrar.target == nil ? 1 : 0),
            NamedValue(.catalogueVoters, UInt64(server?.core.configuration.seats ?? 0)),
            NamedValue("catalogue_names", UInt64(ledCatalogue?.nameCount ?? 0)),
            NamedValue(.catalogueVote, isSound == true ? 1 : 0),
        ]
    }
}

extension HostedServer {
    /// The catalogue's state if this member belongs to the catalogue, or otherwise `nil`.
    package var catalogue: Catalogue? { (machine as? MachineHost<Catalogue>)?.state }
}

extension LostServer {
    var isCatalogue: Bool { creation?.clusterName.isCatalogue ?? false }
}
