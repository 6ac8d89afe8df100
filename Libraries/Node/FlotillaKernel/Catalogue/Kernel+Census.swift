import FlotillaConsensus
import FlotillaFleet
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Coordinates a census, which collects the cluster names from all nodes and creates a new catalogue from them.
///
/// A census runs to create a fleet's first catalogue, to merge the catalogues of two fleets that have connected, or to
/// replace a catalogue that has lost its majority. Every node that may host members must take part, so that no name is
/// missed.
extension Kernel {
    /// How long a census, which collects the cluster names from all nodes for a new catalogue, may make no progress
    /// before it fails.
    private static let timeout = Duration.seconds(30)

    func checkCensus() {
        answerCensus()
        if let census { return advance(census) }
        guard configuration.keepsCatalogue, rosterBook.summary.electorate.first == identity.id,
            let reason = reasonForCensus
        else { return }
        // Postpone the census while some node cannot take part. When all nodes are available again, an existing
        // catalogue gets time to elect a leader before a census replaces it.
        guard obstacleToCensus == nil else {
            return nextCensus = now + (rosterBook.summary.catalogue == nil ? .zero : catalogueTimeout * 2)
        }
        guard nextCensus <= now else { return }
        let standing = rosterBook.summary
        let ballot = Ballot(
            number: min(standing.latest.number + 1, Limits.position), catalogue: .random(using: &random))
        census = Census(ballot, electorate: standing.electorate, fleets: standing.fleets, now: now)
        log(.censusBegun(ballot, reason: reason))
        for node in standing.electorate {
            send(.censusQuery(ballot, electorate: standing.electorateHash, page: 0), to: node)
        }
    }

    private var reasonForCensus: String? {
        guard FormatRules(ownRow.level).allowsCensus else { return nil }
        if rosterBook.summary.catalogue != nil {
            return registrar.timeWithoutLeader(at: now) >= catalogueTimeout * 3 ? "the catalogue has no leader" : nil
        }
        if founding.usesCatalogue { return "two fleets have met, or the last census was interrupted" }
        // A single node that hosts only a private store (a single-node cluster whose name need not be unique) does not
        // create a catalogue. Without its own catalogue, the node can still join another fleet while a node of that
        // fleet is down.
        let isInUse =
            rosterBook.summary.electorate.count > 1
            ? roster.nodes.contains(where: \.isUsed) : servers.contains { $0.core.configuration.intent != nil }
        return isInUse ? "the fleet has no catalogue yet" : nil
    }

    /// The reason why some node cannot take part in a census, which collects the cluster names for a new catalogue, or
    /// `nil` if all nodes can take part now.
    var obstacleToCensus: String? {
        let rows = rosterBook.summary.electorate.compactMap { roster[$0] }
        let silent = rows.filter { !deadNodeDetector.isUp($0.id) }
        guard silent.isEmpty else {
            return """
                these nodes are unreachable: \(list(silent)). Start them, or declare which have failed permanently \
                (flotilla node rebuild, flotilla node forget)
                """
        }
        if let row = rows.first(where: { !FormatRules($0.level).allowsCensus }) {
            return "node \(row.name) lacks format level \(FormatRules.levelForCensus)"
        }
        if Set(rows.map(\.name)).count < rows.count { return "two nodes have the same name" }
        let other = rows.first { deadNodeDetector[$0.id]?.electorate != rosterBook.summary.electorateHash }
        return other.map { "node \($0.name) knows other nodes than \(identity.name)" }
    }

    func receive(_ page: CensusPage, of ballot: Ballot, from node: NodeID) {
        guard census?.ballot == ballot else { return }
        if let next = census?.receive(page, from: node, at: now) {
            send(.censusQuery(ballot, electorate: rosterBook.summary.electorateHash, page: next), to: node)
        } else if let census {
            advance(census)
        }
    }

    private func advance(_ census: Census) {
        let standing = rosterBook.summary
        if let obstacle = obstacleToCensus { return fail(census, obstacle) }
        guard standing.electorate == census.electorate, standing.fleets == census.fleets,
            standing.latest <= census.ballot
        else { return fail(census, "the fleet has changed") }
        guard now < census.lastProgress + Self.timeout else { return fail(census, "it makes no progress") }
        let server = servers[census.ballot.catalogue]
        switch census.progress {
        case .waiting: break
        case .found(let rows):
            if let server { seed(server, with: rows) } else { startCatalogue(of: census) }
        case .seeded(let index, let term, let names):
            guard let server, server.core.role == .leader, server.core.term == term else {
                return fail(census, "the new catalogue has lost its leader")
            }
            // Wait until every member of the new catalogue has stored the names, because the earlier catalogues are
            // deleted after the census finishes.
            guard server.core.durableIndex >= index, server.core.peerOverview.allSatisfy({ $0.match >= index }) else {
                return
            }
            finish(census, names: names)
        }
    }

    private func startCatalogue(of census: Census) {
        let name = ClusterName(catalogue: census.ballot.catalogue)
        let rows = census.electorate.compactMap { roster[$0] }
        var placement = Placement(
            on: rows.filter { $0.mark == .active }.map(\.name),
            zones: Dictionary(rows.map { ($0.name, $0.zone ?? "") }, uniquingKeysWith: min))
        updatePlanner()
        let size = healingThrottle.planner.catalogueSize()
        var nodes = [identity.name]
        while nodes.count < size, let next = placement.place(name, besides: nodes) { nodes.append(next) }
        var initial = ClusterConfiguration(
            members: rows.filter { nodes.contains($0.name) }.map { row in
                Member(
                    id: ServerID(cluster: name, node: row.name), uid: .random(using: &random), nodeID: row.id,
                    address: row.address,
                    role: nodes.count == 2 && row.id != identity.id ? .promotable(target: .zero) : .voter)
            })
        initial.formatLevel = FormatRules.commonLevel(of: initial.members, in: roster)
        initial.intent = Intent(voters: size, isManaged: true)
        let request = PeerMessage.StartServer(
            cluster: census.ballot.catalogue, name: name, machine: Catalogue.registryName,
            machineConfiguration: ByteBuffer(),
            initial: initial, createdAt: .max)
        do { _ = try createServer(request) } catch { return fail(census, error.message) }
        for peer in initial.members.compactMap({ peersByID[$0.nodeID] }) {
            engine.send(.startServer(request), to: peer)
        }
    }

    private func seed(_ server: HostedServer, with rows: [Registration]) {
        guard server.core.readyToServe, engine.mayAppend(server) else { return engine.step(server, .triggerElection) }
        for page in rows.pages(of: catalogueBatchSize) {
            append(
                CatalogueBatch(node: identity.id, stamp: registrar.nextStamp(), changes: page.map { .add($0) }),
                to: server)
        }
        census?.seeded(through: server.core.lastIndex, in: server.core.term, at: now)
    }

    private func finish(_ finished: Census, names: Int) {
        census = nil
        // Use this node's random ID as the fleet ID, so that the fleet gets the same ID if the node crashes and repeats
        // the census.
        adopt(FleetID(high: identity.id.high, low: identity.id.low))
        updateOwnRow { row in
            row.facts.finished = finished.ballot
            row.facts.fleetsCovered = UInt32(max(1, finished.fleets.count))
        }
        log(.censusFinished(finished.ballot, names: names))
    }

    private func fail(_ failed: Census, _ reason: String) {
        census = nil
        nextCensus = now + catalogueTimeout
        log(.censusFailed(failed.ballot, reason: reason))
        // Delete the new catalogue. It never became the current catalogue, so it contains no name that is not stored
        // elsewhere.
        guard let server = servers[failed.ballot.catalogue] else { return }
        delete(server)
        for peer in server.creation.initial.members.compactMap({ peersByID[$0.nodeID] }) {
            engine.send(.deleteServer(server.clusterID), to: peer)
        }
    }
}
