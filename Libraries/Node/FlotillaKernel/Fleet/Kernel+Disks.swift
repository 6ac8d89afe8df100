import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Each name of a node has one current disk. Any other disk of that name is a *candidate*: it is kept out while the current
/// one is up, the fleet gives it no members, and it is not ready. It becomes current when the other one is marked as replaced.
extension Kernel {
    /// Whether the fleet has an identity. It gets one with its first census.
    package var isFounded: Bool { !rosterBook.standing.fleets.isEmpty }

    func isCurrent(_ row: Roster.Node) -> Bool { !isFounded || roster.currentDisk(of: row.name)?.id == row.id }

    /// Puts this disk ahead of all that get its name later, once no other disk of the name counts.
    func raiseGenerationIfDue() {
        guard isFounded, ownRow.mark.mayHaveServers else { return }
        let others = roster.nodes.filter { $0.name == identity.name && $0.id != identity.id }
        let highest = others.map(\.facts.generation).max() ?? 0
        guard ownRow.facts.generation <= highest, !others.contains(where: \.mark.mayHaveServers) else { return }
        updateOwnRow { $0.facts.generation = min(highest + 1, Limits.position) }
    }

    /// Closes the connections to candidates whose current disk is up.
    func dropCandidates() {
        guard isFounded else { return }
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
