import NIOCore

/// A message between nodes that announce `Hello.healingFeature`. All cases share one frame type, and the first byte of
/// the body identifies the case.
package enum HealingMessage: Equatable, Sendable {
    /// The sender's health and view of the fleet. Sent after connecting, and whenever the report changes.
    case report(NodeReport)
    /// Announces that an operator has chosen this member as the leader for the given term.
    case chosenLeader(ServerUID, Term)
    /// Lists members on the sender that have no leader. A leader of such a member's cluster responds with `removed` or
    /// `obsolete`, or not at all.
    case strays([Stray])
    /// Members on the receiver that their managed clusters no longer need.
    case obsolete([ServerUID])
    /// Asks which clusters expect a member on a node with the sender's name.
    case dutyQuery(round: UInt64)
    case duties([Duty], round: UInt64)
    /// Asks for a page of the receiver's cluster names, from which the sender creates a new catalogue. The `Ballot`
    /// identifies this attempt to create the catalogue, and the receiver records the ballot in `FleetFacts.promised`.
    case censusQuery(Ballot, electorate: UInt64, page: UInt32)
    case censusPage(Ballot, CensusPage)
    /// Asks the catalogue's leader to commit a batch of changes, and then to look up the given cluster names.
    case catalogueRequest(ClusterID, CatalogueBatch, [ClusterName])
    /// The clusters that are registered under each requested name, or `nil` if the sender is not the catalogue's
    /// leader. The changes may have been committed even if the list is `nil`.
    case catalogueReply(CatalogueBatch.Stamp, [[ClusterID]]?)
    /// Reports a member that lacks memory or disk space to its leader.
    case starved(StarvationReport)
    /// Names that trees have used. Sent after connecting, and for each new tree. Release 0.6 ignores this message.
    case treeNames(UsedTreeNames)
    /// Asks the leader of the given term to delete its cluster for a restore, or, without `isWanted`, asks only whether it
    /// has done so. The response is `clustersDeleted`, `clusterKept` or nothing.
    case replaceCluster(ClusterID, Term, isWanted: Bool, attempt: UInt64)
    /// Promises that no `replaceCluster` message of this attempt has deleted the cluster or will delete it.
    case clusterKept(attempt: UInt64)

    /// The frame type of all these messages. The first byte of the body is the message's kind.
    package static let frameType: UInt8 = 56

    private var kind: UInt8 {
        switch self {
        case .report: 0
        case .chosenLeader: 1
        case .strays: 2
        case .obsolete: 3
        case .dutyQuery: 4
        case .duties: 5
        case .censusQuery: 6
        case .censusPage: 7
        case .catalogueRequest: 8
        case .catalogueReply: 9
        case .starved: 10
        case .treeNames: 11
        case .replaceCluster: 12
        case .clusterKept: 13
        }
    }

    package func encodeBody(into buffer: inout ByteBuffer) {
        buffer.writeLittle(kind)
        switch self {
        case .report(let report): report.encode(into: &buffer)
        case .starved(let report): report.encode(into: &buffer)
        case .treeNames(let names): names.encode(into: &buffer)
        case .replaceCluster(let cluster, let term, let isWanted, let attempt):
            buffer.writeIdentifier(cluster)
            buffer.writeLittle(term.rawValue)
            buffer.writeBool(isWanted)
            buffer.writeLittle(attempt)
        case .clusterKept(let attempt): buffer.writeLittle(attempt)
        case .chosenLeader(let server, let term):
            buffer.writeIdentifier(server)
            buffer.writeLittle(term.rawValue)
        case .strays(let strays):
            buffer.writeList(strays) { $1.encode(into: &$0) }
            buffer.writeHistories(strays.map(\.history))
        case .obsolete(let servers): buffer.writeList(servers) { $0.writeIdentifier($1) }
        case .dutyQuery(let round): buffer.writeLittle(round)
        case .duties(let duties, let round):
            buffer.writeList(duties) { $1.encode(into: &$0) }
            buffer.writeLittle(round)
        case .censusQuery(let ballot, let electorate, let page):
            ballot.encode(into: &buffer)
            buffer.writeLittle(electorate)
            buffer.writeLittle(page)
        case .censusPage(let ballot, let page):
            ballot.encode(into: &buffer)
            page.encode(into: &buffer)
        case .catalogueRequest(let catalogue, let batch, let names):
            buffer.writeIdentifier(catalogue)
            batch.encode(into: &buffer)
            buffer.writeList(names) { $0.writeText($1.description) }
        case .catalogueReply(let stamp, let rows):
            stamp.encode(into: &buffer)
            buffer.writeBool(rows != nil)
            if let rows { buffer.writeList(rows) { buffer, row in buffer.writeList(row) { $0.writeIdentifier($1) } } }
        }
    }

    /// Decodes the body of a frame, or returns `nil` if the body's kind is unknown to this release.
    package static func decode(_ body: ByteBuffer) throws(WireError) -> HealingMessage? {
        var reader = WireReader(body)
        let page = Limits.clustersPerPage
        switch try reader.integer(as: UInt8.self) {
        case 0: return .report(try NodeReport(from: &reader))
        case 1: return .chosenLeader(try reader.identifier(), try reader.term())
        case 2:
            var strays: [Stray] = try reader.values(limit: page)
            try reader.readHistories(of: &strays, \.history)
            return .strays(strays)
        case 3: return .obsolete(try reader.identifiers(limit: page))
        case 4: return .dutyQuery(round: try reader.integer())
        case 5: return .duties(try reader.values(limit: Duty.limit), round: try reader.integer())
        case 6:
            return .censusQuery(try Ballot(from: &reader), electorate: try reader.integer(), page: try reader.integer())
        case 7: return .censusPage(try Ballot(from: &reader), try CensusPage(from: &reader))
        case 8:
            return .catalogueRequest(
                try reader.identifier(), try CatalogueBatch(from: &reader),
                try reader.list(limit: page) { (reader) throws(WireError) in try reader.clusterName() })
        case 9:
            let stamp = try CatalogueBatch.Stamp(from: &reader)
            guard try reader.bool() else { return .catalogueReply(stamp, nil) }
            let rows = try reader.list(limit: page) { (reader) throws(WireError) -> [ClusterID] in
                try reader.identifiers(limit: Limits.members)
            }
            return .catalogueReply(stamp, rows)
        case 10: return .starved(try StarvationReport(from: &reader))
        case 11: return .treeNames(try UsedTreeNames(from: &reader))
        case 12:
            return .replaceCluster(
                try reader.identifier(), try reader.term(), isWanted: try reader.bool(), attempt: try reader.integer())
        case 13: return .clusterKept(attempt: try reader.integer())
        default: return nil
        }
    }
}
