import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Leaders refuse growth before the log, so that no limit changes what a machine replies.
///
/// Memory is needed on every voter that runs, since a follower can't refuse to apply. Disk is needed on a majority.
extension Kernel {
    private struct Voter {
        let uid: ServerUID
        let node: NodeName
        let freeCapacity: FreeCapacity
    }

    private func runningVoters(of server: HostedServer) -> [Voter] {
        server.core.configuration.voters.compactMap { member in
            reportedCapacity(of: member.nodeID).map { Voter(uid: member.uid, node: member.id.node, freeCapacity: $0) }
        }
    }

    /// `nil` for a node that is down.
    private func reportedCapacity(of node: NodeID) -> FreeCapacity? {
        node == identity.id ? capacity.estimator.free : peersByID[node].flatMap { $0.isUp ? $0.freeCapacity : nil }
    }

    /// Those of the voters that lack disk space; none if the others are a majority.
    private func blocking(_ voters: [Voter], of server: HostedServer, lacksDisk: (Voter) -> Bool) -> [Voter] {
        let others = voters.filter { !lacksDisk($0) }.map(\.uid)
        return server.core.configuration.hasMajority(where: others.contains) ? [] : voters.filter(lacksDisk)
    }

    /// The error for those commands of a frame that may grow the state; `nil` if there is room for all.
    func refusalOfGrowth(by bytes: Int, of server: HostedServer, on link: Link) -> FlotillaError? {
        let voters = runningVoters(of: server)
        func memory(_ voter: Voter) -> GrowthGate.Verdict {
            capacity.gate.verdict(adding: bytes, to: stateBytes(of: server), in: voter.freeCapacity.memory)
        }
        func disk(_ voter: Voter) -> GrowthGate.Verdict {
            capacity.gate.verdict(adding: bytes, to: server.liveBytes, in: voter.freeCapacity.disk)
        }
        func reason(where lacks: (GrowthGate.Verdict) -> Bool) -> String? {
            let withoutMemory = voters.filter { lacks(memory($0)) }
            let short = withoutMemory.isEmpty ? blocking(voters, of: server) { lacks(disk($0)) } : withoutMemory
            guard !short.isEmpty else { return nil }
            return
                "\(server.creation.clusterName) can't grow: \(withoutMemory.isEmpty ? Self.noDisk : Self.noMemory) on "
                + short.map(\.node.description).joined(separator: ", ")
        }
        guard let final = reason(where: { $0 == .noRoom }) else {
            return reason { $0 != .fits }.map { FlotillaError(.busy, $0) }
        }
        // A new leader does not know yet which commands are copies of applied ones.
        let isFinal =
            link.features.understandsNoRoom && server.appliedTerm == server.core.term
            && !capacity.gate.expectsCapacity(for: bytes, data: capacity.states.dataBytes)
        return FlotillaError(isFinal ? .noRoom : .busy, "\(final); delete data, or add capacity")
    }

    /// The ledger of a node without a limit may be a second behind.
    func stateBytes(of server: HostedServer) -> Int {
        server.machine.estimatedMemoryBytes ?? capacity.states[server.slot]
    }

    /// Has a leader's machine drop history where growth would otherwise be refused.
    func dropHistoryIfUnwanted(of server: HostedServer, effects: inout Effects) {
        guard capacity.gate.isHistoryUnwanted, case let bytes = server.machine.historyBytes, bytes > 0 else { return }
        func isUnwanted(in space: FreeCapacity.Space?) -> Bool { (1..<bytes).contains(space?.historyBytes ?? 0) }
        let voters = runningVoters(of: server)
        guard
            voters.contains(where: { isUnwanted(in: $0.freeCapacity.memory) })
                || !blocking(voters, of: server, lacksDisk: { isUnwanted(in: $0.freeCapacity.disk) }).isEmpty
        else { return }
        server.machine.dropHistory(effects: &effects)
    }
}
