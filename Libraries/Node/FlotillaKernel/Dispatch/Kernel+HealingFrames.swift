import FlotillaAccess
import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Dispatches the `HealingMessage` frames of nodes, including this node, and the `HealingRequest` frames of clients.
extension Kernel {
    /// Sends a message to `node`, which may be this node. A message to this node is delivered before the current event
    /// loop turn ends.
    func send(_ message: HealingMessage, to node: NodeID) {
        if let peer = peersByID[node] {
            engine.send(message, to: peer)
        } else if node == identity.id {
            messagesToSelf.append(message)
        }
    }

    func receiveMessagesToSelf() {
        for message in exchange(&messagesToSelf, with: []) { receive(message, from: identity.id) }
    }

    func receive(_ message: HealingMessage, from node: NodeID) {
        switch message {
        case .report(let report): deadNodeDetector.record(report, from: node, at: now)
        case .chosenLeader(let uid, let term): if let server = servers[uid] { choose(server, for: term) }
        case .strays(let strays): if let peer = peersByID[node], peer.isUp { receive(strays, from: peer) }
        case .starved(let report): if let peer = peersByID[node], peer.isUp { receive(report, from: peer) }
        case .treeNames(let names): receive(names)
        case .replaceCluster(let cluster, let term, let isWanted, let attempt):
            replace(cluster, in: term, isWanted: isWanted, attempt: attempt, for: node)
        case .clusterKept(let attempt): clusterWasKept(by: attempt)
        case .obsolete(let uids): deleteObsolete(uids)
        case .dutyQuery(let round): send(.duties(duties(of: node), round: round), to: node)
        case .duties(let duties, let round):
            readiness.record(duties, of: round, from: node)
            checkReadiness()
        case .censusQuery(let ballot, let electorate, let page):
            participate(in: ballot, of: electorate, page: page, for: node)
        case .censusPage(let ballot, let page): receive(page, of: ballot, from: node)
        case .catalogueRequest(let catalogue, let batch, let names):
            if batch.node == node { serve(batch, lookingUp: names, in: catalogue) }
        case .catalogueReply(let stamp, let rows): receiveFromCatalogue(rows, for: stamp)
        }
    }

    func receive(_ request: HealingRequest, correlation: UInt64, on link: Link) {
        let ticket = engine.ticket(correlation, on: link, timeout: request.timeoutMilliseconds)
        if let refusal = engine.refusal(of: request, on: link) ?? refusalOfCatalogue(request.place) {
            return engine.respond(.error(refusal), to: ticket)
        }
        guard let action = auditedAction(of: request) else { return serve(request, ticket, on: link) }
        engine.audit(request.counterpart, at: request.place, action: action, correlation: correlation, on: link) {
            serve(request, ticket, on: link)
        }
    }

    private func serve(_ request: HealingRequest, _ ticket: RequestTicket, on link: Link) {
        switch request.action {
        case .awaitReadiness(let store): awaitReadiness(with: store, ticket)
        case .setIntent(let uid, let intent):
            withServer(uid, link, ticket.correlation) { setIntent(intent, of: $0, ticket) }
        case .forgetCluster(let name, let isForced): forgetCluster(name, isForced: isForced, ticket)
        case .listNames(let last): engine.respond(registeredNames(after: last), to: ticket)
        case .forceShrink(let name, let uid):
            if let uid, let refusal = refusal(ofOtherServerThan: uid, named: name) {
                return engine.respond(.error(refusal), to: ticket)
            }
            changeDurably(name, .shrink, ticket)
        }
    }
}
