import FlotillaAccess
import FlotillaConsensus
import FlotillaFleet
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// The servers of the catalogue on this node. They are ordinary servers, which clients neither see nor reach.
extension Kernel {
    /// This node's server of the catalogue in force.
    package var catalogueServer: HostedServer? { rosterBook.summary.catalogue.flatMap { servers[$0] } }

    func refusalOfCatalogue(_ place: RequestPlace) -> FlotillaError? {
        cluster(of: place)?.isCatalogue == true ? FlotillaError(.refused, "only nodes use the catalogue of names") : nil
    }

    /// Commits a node's changes, and then answers its questions from a consistent state.
    func serve(_ batch: CatalogueBatch, lookingUp names: [ClusterName], in catalogue: ClusterID) {
        guard let server = catalogueServer, server.clusterID == catalogue, mayAppend(server), server.core.readyToServe,
            !server.cannotServe, let state = server.catalogue, batch.changes.isEmpty || !isFull
        else { return send(.catalogueReply(batch.stamp, nil), to: batch.node) }
        if !batch.changes.isEmpty {
            var needed = batch
            if server.applied == server.core.lastIndex {
                needed.changes = Array(batch.changes.drop(while: state.isNeedless))
            }
            append(needed, to: server)
        }
        var ticket = WaitingReads.Ticket(link: .none, body: ByteBuffer(), deadline: now + configuration.readPatience)
        ticket.isForLeader = true
        ticket.after = AppliedEntry(index: server.core.lastIndex)
        // Only this kernel calls the closure, so it is alive then.
        ticket.look = { [unowned self] result in
            guard case .success(let found) = result, let state = (found.machine as? MachineHost<Catalogue>)?.state,
                batch.changes.isEmpty || state.hasApplied(batch)
            else { return send(.catalogueReply(batch.stamp, nil), to: batch.node) }
            let rows = names.map { Array(state.clusters(named: $0).prefix(Limits.members)) }
            send(.catalogueReply(batch.stamp, rows), to: batch.node)
        }
        serve(ticket, .consistent, 0, by: server)
    }

    func append(_ batch: CatalogueBatch, to server: HostedServer) {
        var command = ByteBuffer()
        batch.encode(into: &command)
        appendMachineCommand(command, .none, for: server)
    }

    /// Deletes the servers of earlier catalogues, and lost or removed ones. They are kept while a census may need them.
    func tidyCatalogues() {
        guard let current = rosterBook.summary.catalogue, registrar.target?.catalogue == current, rosterBook.isSaved
        else { return }
        for server in servers.catalogues where server.clusterID != current || server.core.isRemoved {
            if !hasUncancellableJob(server) { delete(server) }
        }
        for cluster in lost.values.filter(\.isCatalogue).compactMap(\.creation?.clusterID).sorted() {
            deleteLostServers(of: cluster)
        }
    }

    /// The state of the catalogue, if this node leads it and has applied all that earlier leaders have committed.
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

    /// What overviews show of the catalogue.
    var catalogueValues: [NamedValue] {
        let server = catalogueServer.flatMap { $0.core.isRemoved ? nil : $0 }
        let isSound = server.map {
            $0.core.configuration.isVoter($0.uid) && knownLeader(of: $0) != nil && !$0.cannotServe
        }
        return [
            NamedValue("catalogue_unreachable", founding.usesCatalogue && registrar.target == nil ? 1 : 0),
            NamedValue("catalogue_voters", UInt64(server?.core.configuration.seats ?? 0)),
            NamedValue("catalogue_names", UInt64(ledCatalogue?.nameCount ?? 0)),
            NamedValue("catalogue_vote", isSound == true ? 1 : 0),
        ]
    }
}

extension HostedServer {
    /// The state of a catalogue's server; `nil` for any other.
    package var catalogue: Catalogue? { (machine as? MachineHost<Catalogue>)?.state }
}

extension LostServer {
    var isCatalogue: Bool { creation?.clusterName.isCatalogue ?? false }
}
