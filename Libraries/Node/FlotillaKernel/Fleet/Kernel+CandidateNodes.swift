import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Each name of a node has one current disk. Any other disk of that name is a *candidate*: it is kept out while the current
/// one is up, the fleet gives it no members, and it is not ready. It becomes current when the other one is marked as replaced.
extension Kernel {
    func isCandidate(_ disk: NodeID) -> Bool { rosterBook.summary.candidates.contains(disk) }

    /// The candidate that is up under a name, which may be this node.
    func candidateUp(named name: NodeName) -> Roster.Node? {
        roster.nodes.first { deadNodeDetector.isUp($0.id) && isCandidate($0.id) && $0.name == name }
    }

    /// The disk that a name means, and the address of its node.
    ///
    /// - Parameter orStandIn: whether a configured node that was never met gets a stand-in. The roster has that as
    ///   replaced, so the node gets the member when it is met.
    func findNode(_ name: NodeName, orStandIn: Bool = false) throws(FlotillaError) -> (NodeID, NodeAddress) {
        if name == identity.name { return (identity.id, identity.address) }
        let peer =
            founding.tracksDiskGenerations
            ? roster.currentDisk(of: name).flatMap { peersByID[$0.id] } : try guessPeer(named: name)
        if let peer, let id = peer.id { return (id, peer.address) }
        guard orStandIn, unmetPeers.contains(name), let peer = peers.first(where: { $0.name == name }) else {
            throw neverMet(name)
        }
        return (NodeID(standInFor: name), peer.address)
    }

    /// Like `findNode`, but prefers a candidate that is up. `Eligibility` decides whether that may take a member.
    func findConnectedNode(_ name: NodeName) throws(FlotillaError) -> (NodeID, NodeAddress) {
        guard let candidate = candidateUp(named: name) else { return try findNode(name) }
        return (candidate.id, candidate.address)
    }

    func neverMet(_ name: NodeName) -> FlotillaError {
        FlotillaError(.unreachable, "node \(identity.name) has never heard from a node named \(name)")
    }

    /// Throws if this node is a candidate, which must not act for its name.
    func checkOwnDisk() throws(FlotillaError) {
        if isCandidate(identity.id) { throw Eligibility.Obstacle.candidate.error(on: identity.name) }
    }

    /// Puts this disk ahead of all that get its name later, once no other disk of the name counts.
    func raiseGenerationIfDue() {
        guard founding.tracksDiskGenerations, ownRow.mark.mayHaveServers else { return }
        let others = roster.nodes.filter { $0.name == identity.name && $0.id != identity.id }
        let highest = others.map(\.facts.generation).max() ?? 0
        guard ownRow.facts.generation <= highest, !others.contains(where: \.mark.mayHaveServers) else { return }
        updateOwnRow { $0.facts.generation = min(highest + 1, Limits.position) }
    }

    /// Closes the connections to candidates whose current disk is up.
    func dropCandidates() {
        guard founding.tracksDiskGenerations else { return }
        let up = Dictionary(grouping: peers.filter(\.isUp), by: \.name)
        for peer in peers {
            guard let link = peer.link, let namesakes = up[peer.name], namesakes.contains(where: { $0 !== peer }) else {
                continue
            }
            let current = roster.currentDisk(of: peer.name)?.id
            guard peer.id != current, namesakes[0] !== peer || namesakes.contains(where: { $0.id == current }) else {
                continue
            }
            drop(link, of: peer, reason: "another disk has its name")
        }
    }

    func refusal(ofCandidate node: Hello.Node) -> FlotillaError {
        FlotillaError(
            .refused,
            """
            node \(node.name) at \(node.address) is refused, because a node with another data directory is running \
            under its name: stop it
            """
        )
    }

    /// Another node has kept this one out. Clients would take it for the current disk, so they are refused for a while too.
    func shutOut() {
        shutOutUntil = now + configuration.helloPatience
        for link in links.all where link.isFromClient {
            refuseConnection(link, refusal(ofCandidate: identity), sendsError: true)
        }
    }
}
