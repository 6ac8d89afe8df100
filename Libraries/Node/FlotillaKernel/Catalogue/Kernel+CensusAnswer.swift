import FlotillaConsensus
import FlotillaFleet
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Responds to a census, which collects the cluster names from all nodes to create a new catalogue.
///
/// As in Paxos, each census has a ballot. The node first records a promise for that ballot, and from then on ignores
/// replies from earlier catalogues. Every name that an earlier catalogue granted to this node therefore belongs to a
/// member that the node reports.
extension Kernel {
    func participate(in ballot: Ballot, of electorate: UInt64, page: UInt32, for coordinator: NodeID) {
        guard ballot >= rosterBook.summary.latest, electorate == rosterBook.summary.electorateHash,
            FormatRules(ownRow.level).allowsCensus
        else { return }
        guard page == 0 else { return sendCensusPage(page, of: ballot) }
        updateOwnRow { $0.facts.promised = ballot }
        censusAnswer = CensusAnswer(ballot, to: coordinator)
    }

    /// Sends the first page of this node's cluster names to the node that is collecting names for a new catalogue (the
    /// census coordinator). Waits until this node's promise to ignore earlier catalogues is durable, and its members of
    /// those catalogues have applied their committed entries.
    func answerCensus() {
        guard let answer = censusAnswer else { return }
        guard answer.ballot == rosterBook.summary.latest else { return censusAnswer = nil }
        guard !answer.isTaken, rosterBook.isSaved else { return }
        let copies = servers.catalogues.filter { !$0.isApplyStalled && $0.nextReplacementRequest == nil }
        guard copies.allSatisfy({ $0.hasMachine && $0.applied >= $0.core.commitIndex }) else { return }
        let parts = [CensusPage(rows: hostedRegistrations)] + copies.map(copy(of:))
        censusAnswer?.addPages(parts)
        sendCensusPage(0, of: answer.ballot)
    }

    private func sendCensusPage(_ number: UInt32, of ballot: Ballot) {
        guard let answer = censusAnswer, answer.ballot == ballot, let page = answer[number] else { return }
        send(.censusPage(ballot, page), to: answer.coordinator)
        if page.isLast { censusAnswer = nil }
    }

    /// The catalogue registrations for the clusters of this node's members. A member that has committed nothing is
    /// reported as claiming the name for a cluster that is still starting, because an earlier catalogue may already
    /// have granted the name.
    private var hostedRegistrations: [Registration] {
        let holders = servers.filter {
            !$0.core.isRemoved && $0.core.committedEnd == nil && (!$0.isHidden || $0.fleet.staging?.holdsName == true)
        }
        let corrupted = servers.lost.compactMap(\.creation)
        let rows =
            holders.map {
                Registration(
                    name: $0.creation.clusterName, cluster: $0.clusterID,
                    claimant: $0.core.commitIndex > .zero ? nil : identity.id)
            }
            + corrupted.map { Registration(name: $0.clusterName, cluster: $0.clusterID) }
        return rows.filter { !$0.name.isCatalogue }
    }

    /// Returns the registrations of an earlier catalogue after applying the whole log of `server`. Entries beyond the
    /// local commit index are included, because members that have since failed may have committed them.
    private func copy(of server: HostedServer) -> CensusPage {
        engine.seal(server)
        var state = server.catalogue ?? Catalogue()
        var index = server.applied.next
        while index <= server.core.lastIndex {
            if let batch = server.table.entry(at: index).flatMap(Self.batch(in:)) { state.apply(batch) }
            index = index.next
        }
        var page = CensusPage(rows: state.registrations)
        page.catalogue = server.clusterID
        page.lastTerm = server.core.lastTerm
        page.lastIndex = server.core.lastIndex
        return page
    }

    private static func batch(in entry: ByteBuffer) -> CatalogueBatch? {
        guard entry.getInteger(at: entry.readerIndex, as: UInt8.self) == EntryKind.command.rawValue else { return nil }
        var command = entry
        command.moveReaderIndex(
            forwardBy: min(command.readableBytes, EntryHeader.byteCount + CommandPrefix.shortByteCount))
        // Decoding is not expected to fail, because the leader decoded the batch before appending it.
        return try? CatalogueBatch(wholePiece: command)
    }
}
