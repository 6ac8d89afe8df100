import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage
import FlotillaWire

/// Keeps leaders off nodes that are drained or have `leadsAsLastResort` set. Members on such nodes start elections
/// later than other members, and are the last choice for a leadership transfer.
extension Kernel {
    /// The time after which a drain expires if the node is neither restarted nor undrained.
    private static let drainTime = Duration.seconds(600)
    /// The time that the `node drain` command has to move this node's leaders, before the leaders start to transfer
    /// leadership automatically.
    private static let drainGrace = Duration.seconds(5)

    /// This node's preference for hosting leaders.
    var willingness: Willingness {
        drainedUntil != nil ? .drained : configuration.leadsAsLastResort ? .lastResort : .willing
    }

    /// Returns the error for a client's request to transfer leadership to `member` if the member's node should not host
    /// leaders. Returns `nil` if the transfer is allowed.
    func refusalOfTransfer(to member: Member, by server: HostedServer) -> FlotillaError? {
        let node = member.id.node
        switch engine.willingness(of: member.uid, in: server) {
        case .drained:
            return FlotillaError(
                .refused, "node \(node) is drained, and gets no leaders: \(command: "flotilla node undrain \(node)")")
        case .lastResort where willingness == .willing:
            return FlotillaError(.refused, "node \(node) hosts a leader only if no other node can (its setting 'lead')")
        case .lastResort, .willing: return nil
        }
    }

    // MARK: Draining

    /// Drains or undrains this node at an operator's request.
    func setDrained(_ isDrained: Bool) {
        drainedUntil = isDrained ? now + Self.drainTime : nil
        rosterBook.announce()
        engine.setLastChoice(willingness != .willing)
    }

    /// Undrains this node if its drain has expired.
    func checkDrain() {
        if let limit = drainedUntil, limit <= now { setDrained(false) }
    }

    // MARK: Leaders on drained and last-resort nodes

    private var shedsLeaders: Bool {
        configuration.leadsAsLastResort || drainedUntil.map { $0 + Self.drainGrace <= now + Self.drainTime } ?? false
    }

    /// If this node should not host leaders, asks the voters on preferred nodes whether they can become leader. Called
    /// once per second for each leader.
    func lookForWillingLeader(of server: HostedServer) {
        guard shedsLeaders, server.core.readyToServe else { return }
        for member in server.members
        where member.isVoter && engine.willingness(of: member.uid, in: server) < willingness {
            askForProgress(of: member.uid, server)
        }
    }

    /// Transfers leadership to `member` if this node should not host leaders and the member's node is preferred. Called
    /// when `member` has reported that it can become leader.
    func handOverIfUnwilling(_ server: HostedServer, to member: Member) {
        guard shedsLeaders, engine.willingness(of: member.uid, in: server) < willingness,
            engine.handOver(server, because: .unwilling, to: { $0.filter { $0.uid == member.uid } })
        else { return }
        log(.leaderUnwilling(server.creation.clusterName, to: member.id.node))
    }
}
