import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Nodes that would rather not lead: by their settings, or because they were drained and are about to stop. Their members
/// campaign later than others, and are the last choice of a leader that hands over.
extension Kernel {
    /// How long a drained node is passed over, if it is neither restarted nor undrained.
    private static let drainTime = Duration.seconds(600)
    /// How long the command that drains a node has to move its leaders, before they hand over by themselves.
    private static let drainGrace = Duration.seconds(5)

    /// How willing this node is to lead.
    var willingness: Willingness {
        drainedUntil != nil ? .drained : configuration.leadsAsLastResort ? .lastResort : .willing
    }

    /// How willing the node of another member is.
    func willingness(of member: ServerUID, in server: HostedServer) -> Willingness {
        server.members.first { $0.uid == member }?.peer?.willingness ?? .willing
    }

    /// Why a leader does not hand over to a member at a client's request; `nil` if it does.
    func refusalOfTransfer(to member: Member, by server: HostedServer) -> FlotillaError? {
        let node = member.id.node
        switch willingness(of: member.uid, in: server) {
        case .drained:
            return FlotillaError(
                .refused, "node \(node) is drained, and gets no leaders: flotilla node undrain \(node)")
        case .lastResort where willingness == .willing:
            return FlotillaError(.refused, "node \(node) hosts a leader only if no other node can (its setting 'lead')")
        case .lastResort, .willing: return nil
        }
    }

    // MARK: Draining

    /// An operator has drained this node, or takes that back.
    func setDrained(_ isDrained: Bool) {
        drainedUntil = isDrained ? now + Self.drainTime : nil
        rosterBook.announce()
        for server in hostedServers where !server.isStopped {
            server.core.setLastChoice(willingness != .willing, now: now)
            arm(server)
        }
    }

    /// Ends a drain that has lasted too long.
    func checkDrain() {
        if let limit = drainedUntil, limit <= now { setDrained(false) }
    }

    // MARK: Leaders on unwilling nodes

    private var shedsLeaders: Bool {
        configuration.leadsAsLastResort || drainedUntil.map { $0 + Self.drainGrace <= now + Self.drainTime } ?? false
    }

    /// Asks the voters on more willing nodes whether they could lead. Called once a second for each leader.
    func lookForWillingLeader(of server: HostedServer) {
        guard shedsLeaders, server.core.readyToServe else { return }
        for member in server.members where member.isVoter && willingness(of: member.uid, in: server) < willingness {
            askForProgress(of: member.uid, server)
        }
    }

    /// Hands over to a member that has just said that it could lead, if its node is more willing.
    func handOverIfUnwilling(_ server: HostedServer, to member: Member) {
        guard shedsLeaders, willingness(of: member.uid, in: server) < willingness,
            handOver(server, because: .unwilling, to: { $0.filter { $0.uid == member.uid } })
        else { return }
        output.healing.append(.leaderUnwilling(server.creation.clusterName, to: member.id.node))
    }
}
