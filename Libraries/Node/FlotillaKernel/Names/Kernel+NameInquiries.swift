import FlotillaConsensus
import FlotillaFleet
import FlotillaWire

/// Finds out which cluster has a name by asking all nodes for their members with that name. A node that does not
/// respond may still host such a member, so only the catalogue can prove that a name is free.
extension Kernel {
    // MARK: Asking

    /// Queues a question about a cluster name, which is sent to all nodes, including this node, at the end of the turn.
    func askAllNodes(_ question: PeerMessage.NameQuestion, for purpose: NameInquiry.Purpose) {
        inquiries.unsent.append(NameInquiry.Item(question: question, purpose: purpose))
    }

    /// Sends the questions about cluster names that were queued in this turn.
    func sendInquiries() {
        let items = inquiries.unsent
        inquiries.unsent = []
        ask(peers.filter(\.isUp), items, includingSelf: true)
    }

    /// Immediately sends questions about cluster names to `nodes`, split into pages.
    func ask(_ nodes: [Peer], _ items: [NameInquiry.Item], includingSelf: Bool) {
        for first in stride(from: 0, to: items.count, by: Limits.clustersPerPage) {
            let page = Array(items[first...].prefix(Limits.clustersPerPage))
            let (number, questions) = (inquiries.nextNumber(), page.map(\.question))
            inquiries.open[number] = NameInquiry(
                items: page, awaited: nodes, deadline: now + configuration.suspicionCeiling)
            for peer in nodes { engine.send(.whoHas(questions), correlation: number, to: peer) }
            if includingSelf { mergeHolders(holders(for: questions), into: number) }
            finishInquiryIfAnswered(number)
        }
    }

    /// Handles the response of `peer` to the name inquiry `number`.
    func receive(holders: [ServerSummary], of number: UInt64, from peer: Peer) {
        guard let id = peer.id, inquiries.open[number]?.awaited.contains(where: { $0 === peer }) == true else { return }
        inquiries.open[number]?.awaited.removeAll { $0 === peer }
        inquiries.open[number]?.answered.insert(id)
        mergeHolders(holders, into: number)
        finishInquiryIfAnswered(number)
    }

    private func mergeHolders(_ holders: [ServerSummary], into number: UInt64) {
        guard !holders.isEmpty, var inquiry = inquiries.open.removeValue(forKey: number) else { return }
        for holder in holders { inquiry.holders[holder.name, default: []].append(holder) }
        // Complete a client's search as soon as a live cluster is found, without waiting for the remaining nodes.
        inquiry.items.removeAll { item in
            guard case .search(_, let ticket) = item.purpose,
                let holder = inquiry.holders[item.question.name]?.first(where: \.isAlive)
            else { return false }
            endSearch(ClusterSearch(holder: holder), for: item.question.name, ticket)
            return true
        }
        inquiries.open[number] = inquiry
    }

    /// Makes the open name inquiries stop waiting for nodes that are down or have missed the deadline.
    func checkInquiries() {
        for number in inquiries.open.keys.sorted() {
            let isLate = inquiries.open[number].map { $0.deadline <= now } ?? false
            inquiries.open[number]?.awaited.removeAll { isLate || !$0.isUp }
            finishInquiryIfAnswered(number)
        }
    }

    private func finishInquiryIfAnswered(_ number: UInt64) {
        guard inquiries.open[number]?.awaited.isEmpty == true, let inquiry = inquiries.open.removeValue(forKey: number)
        else { return }
        let silent = silentNodes(besides: inquiry.answered)
        for item in inquiry.items {
            let name = item.question.name
            let holders = inquiry.holders[name, default: []].filter { $0.cluster != item.question.cluster }
            switch item.purpose {
            case .search(let size, let ticket): answerSearch(name, size: size, holders, silent: silent, ticket)
            case .gate(let attempt): decideGate(attempt, rivals: holders, silent: silent)
            case .release(let cluster): decideRelease(of: cluster, holders: holders, silent: silent)
            case .forget(let clusters, let isForced, let ticket):
                decideForgetting(clusters, named: name, holders: holders, silent: isForced ? [] : silent, ticket)
            case .restore(let server, let attempt):
                continueRestore(of: server, attempt, holders: holders, silent: silent)
            case .duplicate(let peer):
                if peer.id.map(inquiry.answered.contains) == true {
                    noteDuplicateName(holders.first, of: name, on: peer)
                }
            }
        }
    }

    /// Returns the nodes that may host members and have not responded to a name inquiry.
    private func silentNodes(besides answered: Set<NodeID>) -> [Roster.Node] {
        roster.nodes.filter { $0.id != identity.id && $0.mark.mayHaveServers && !answered.contains($0.id) }
    }

    // MARK: Answering

    /// Responds to a name inquiry from `peer` with the local members that use the given names for different clusters.
    func answer(_ questions: [PeerMessage.NameQuestion], correlation: UInt64, from peer: Peer, on link: Link) {
        for question in questions where question.isElecting { giveWay(to: question, from: peer) }
        let holders = holders(for: questions)
        engine.write(.nameHolders(holders), correlation: correlation, to: link)
        let claimed = Set(questions.filter { $0.cluster != nil }.map(\.name))
        for holder in holders where claimed.contains(holder.name) { suspectDuplicateName(of: holder.name, on: peer) }
    }

    // MARK: Searches of clients

    /// Handles a client's search for the cluster `name`. If no such cluster exists, the response proposes up to `size`
    /// nodes on which to create the cluster.
    func findCluster(_ name: ClusterName, size: Int, _ ticket: RequestTicket) {
        if let own = servers(named: name).first(where: \.isAlive) {
            return respond(ClusterSearch(holder: own), for: name, to: ticket)
        }
        guard inquiries.searches < NameInquiries.searchesMax else {
            return engine.respond(.error(FlotillaError(.busy, "too many searches wait for other nodes")), to: ticket)
        }
        inquiries.searches += 1
        askAllNodes(PeerMessage.NameQuestion(name: name), for: .search(size: size, ticket))
    }

    private func answerSearch(
        _ name: ClusterName, size: Int, _ holders: [ServerSummary], silent: [Roster.Node], _ ticket: RequestTicket
    ) {
        var search = ClusterSearch(holder: holders.first)
        if holders.isEmpty, size > 0 {
            (search.proposal, search.upCount) = proposeNodes(for: name, size: size, silent: silent)
            let doubt =
                founding.usesCatalogue ? nil : obstacle(toChosen: name, size: search.proposal.count, silent: silent)
            search.obstacle = search.proposal.isEmpty ? "all nodes are leaving" : obstacleToFounding ?? doubt ?? ""
        }
        guard holders.isEmpty, founding.usesCatalogue else { return endSearch(search, for: name, ticket) }
        askCatalogue(about: name, for: .search(search, ticket), timeout: configuration.suspicionCeiling)
    }

    /// Chooses the nodes for a new cluster. Nodes that are down or lack capacity are chosen last, and their members are
    /// started later.
    private func proposeNodes(for name: ClusterName, size: Int, silent: [Roster.Node]) -> ([NodeName], upCount: Int) {
        var (up, tight, zones): (Set<NodeName>, Set<NodeName>, [NodeName: String]) = ([], [], [:])
        let deaths = deadNodeDetector.deaths(at: now)
        for row in roster.nodes {
            let isSilent = silent.contains(row)
            // Require a format level only of unreachable nodes. For a node that is up, the cluster's start waits until
            // the node has the level that is needed to record the cluster's size.
            let eligibility = Eligibility(
                for: .request, level: isSilent ? founding.levelForSilentNodes : .original, size: .zero)
            let verdict = eligibility.verdict(on: facts(about: row.id, named: row.name))
            guard verdict.obstacle == nil || verdict.obstacle == .lacks(.memory) else { continue }
            if !up.contains(row.name) { zones[row.name] = row.zone ?? "" }
            if !isSilent, verdict.obstacle == nil { up.insert(row.name) }
            if verdict != .fits || deaths.isDead(row.id) { tight.insert(row.name) }
        }
        var placement = Placement(
            on: Array(zones.keys), down: Set(zones.keys).subtracting(up), tight: tight, zones: zones)
        let nodes = placement.place(name, size: size)
        return (nodes, nodes.count(where: up.contains))
    }

    func endSearch(_ search: ClusterSearch, for name: ClusterName, _ ticket: RequestTicket) {
        inquiries.searches -= 1
        respond(search, for: name, to: ticket)
    }

    private func respond(_ found: ClusterSearch, for name: ClusterName, to ticket: RequestTicket) {
        var search = found
        search.hadEarlierTree = treeNames.value.wasUsed(name, besides: found.holder?.cluster)
        search.isFromBlankNode = isBlank
        search.fleets = rosterBook.summary.fleets
        engine.respond(.fleet(.search(search)), to: ticket)
    }

    /// Formats a list of unreachable nodes for an error message.
    func list(_ silent: [Roster.Node]) -> String {
        silent.map {
            "\($0.name) (\(engine.isUp($0.name) && !deadNodeDetector.isUp($0.id) ? "its earlier disk" : "\($0.address)"))"
        }
        .sorted().joined(separator: ", ")
    }
}
