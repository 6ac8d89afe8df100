import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Makes leaders reject commands for which a node lacks disk space or memory. A rejected command never enters the log,
/// so resource limits never affect the replies of a state machine. There are two stages:
///
/// 1. When memory or disk space is nearly used up, commands that add data are rejected. Every running voter must have
///    the memory, because a follower cannot refuse to apply entries. Only a majority must have the disk space.
/// 2. All commands are rejected with `busy` while the disk, the write-ahead log, the memory tables or the client's
///    connection is at its limit, or while no majority of the voters can store more entries.
extension Engine {
    // MARK: Commands that add data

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

    /// Returns the free memory and disk space that `node` last reported, or `nil` if the node is down.
    package func reportedCapacity(of node: NodeID) -> FreeCapacity? {
        node == identity.id ? capacity.estimator.free : peersByID[node].flatMap { $0.isUp ? $0.freeCapacity : nil }
    }

    /// Returns the voters that lack disk space, or an empty array if the remaining voters form a majority.
    private func blocking(_ voters: [Voter], of server: HostedServer, lacksDisk: (Voter) -> Bool) -> [Voter] {
        let others = voters.filter { !lacksDisk($0) }.map(\.uid)
        return server.core.configuration.hasMajority(where: others.contains) ? [] : voters.filter(lacksDisk)
    }

    /// Returns the error with which to reject commands that may grow the state by `bytes`, and the resource that is
    /// lacking. Returns `nil` if the voters have enough memory and disk space.
    func refusalOfGrowth(
        by bytes: Int, of server: HostedServer, on link: Link
    ) -> (error: FlotillaError, lack: GrowthRefusals.Resource)? {
        let voters = runningVoters(of: server)
        func memory(_ voter: Voter) -> GrowthGate.Verdict {
            capacity.gate.verdict(adding: bytes, to: stateBytes(of: server), in: voter.freeCapacity.memory)
        }
        func disk(_ voter: Voter) -> GrowthGate.Verdict {
            capacity.gate.verdict(adding: bytes, to: server.liveBytes, in: voter.freeCapacity.disk)
        }
        func reason(where lacks: (GrowthGate.Verdict) -> Bool) -> (text: String, lack: GrowthRefusals.Resource)? {
            let withoutMemory = voters.filter { lacks(memory($0)) }
            let short = withoutMemory.isEmpty ? blocking(voters, of: server) { lacks(disk($0)) } : withoutMemory
            guard !short.isEmpty else { return nil }
            let (cause, nodes) = (withoutMemory.isEmpty ? Self.noDisk : Self.noMemory, short.map(\.node.description))
            return (
                "\(server.creation.clusterName) can't grow: \(cause) on \(nodes.joined(separator: ", "))",
                withoutMemory.isEmpty ? .disk : .memory
            )
        }
        guard let final = reason(where: { $0 == .noRoom }) else {
            return reason { $0 != .fits }.map { (FlotillaError(.busy, $0.text), $0.lack) }
        }
        // Return the permanent error `noRoom` only if a retry cannot help. In particular, a new leader that has applied
        // no entry of its term cannot yet recognize retries of applied commands.
        let isFinal =
            link.features.understandsNoRoom && server.appliedTerm == server.core.term
            && !capacity.gate.expectsCapacity(for: bytes, data: capacity.states.dataBytes)
        return (FlotillaError(isFinal ? .noRoom : .busy, "\(final.text); delete data, or add capacity"), final.lack)
    }

    /// Returns the memory used by the member's state machine. Prefers the state machine's own estimate, because on a
    /// node without a memory limit the value in the `StateLedger` may be a second old.
    package func stateBytes(of server: HostedServer) -> Int {
        server.estimatedMemoryBytes ?? capacity.states[server.slot]
    }

    /// Tells a leader's state machine to drop its history if the voters are so low on memory or disk space that
    /// commands would otherwise be rejected.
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

    // MARK: All commands

    /// Returns the error for `count` commands with a total size of `bytes`, or `nil` if the commands fit.
    func refusalForBackpressure(by server: HostedServer, on link: Link, count: Int, bytes: Int) -> FlotillaError? {
        if link.openCommands + count > Limits.openCommandsPerConnection {
            return FlotillaError(
                .busy, "more than \(Limits.openCommandsPerConnection) commands are open on this connection")
        }
        if link.openCommandBytes + bytes > Limits.openCommandBytesPerConnection, link.openCommands > 0 {
            return FlotillaError(
                .busy, "more than \(Limits.openCommandBytesPerConnection) bytes are open on this connection")
        }
        if let refusal = refusalForMemory(of: bytes, by: server) { return refusal }
        if usesWorkers(server), freeBacklog(of: server) == 0 { return backlogIsFull(server) }
        if server.mayTrap, let refusal = refusalForUncompactedLog(of: server) { return refusal }
        if walStatus.limitReached {
            return FlotillaError(.busy, "wal-max-total-bytes is reached on \(identity.name)")
        }
        if walStatus.diskFull {
            return FlotillaError(.busy, "the disk of the write-ahead log is full on \(identity.name)")
        }
        return isAnyPeerFull ? refusalForFullMembers(of: server) : nil
    }

    /// Returns an error if the leader cannot commit commands without members whose nodes are out of memory or disk
    /// space, and otherwise `nil`.
    package func refusalForFullMembers(of server: HostedServer) -> FlotillaError? {
        // Skip the check if this node is also out of memory or disk space. This node and the followers' nodes then each
        // apply their own limits, which reserve the last memory for small clusters.
        guard !isFull else { return nil }
        let voters = server.core.peerOverview.filter { $0.isVoter && $0.isUp }
        let full = voters.filter { isFull($0.uid, of: server) }.compactMap { server.name(of: $0.uid)?.node.description }
        func hasCapacity(_ uid: ServerUID) -> Bool {
            uid == server.uid || server.core.isUp(uid) && !isFull(uid, of: server)
        }
        guard !full.isEmpty, !server.core.configuration.hasMajority(where: hasCapacity) else {
            return nil
        }
        return FlotillaError(
            .busy,
            """
            no majority of \(server.creation.clusterName) can store more entries: memory or write-ahead log space is \
            used up on \(full.joined(separator: ", "))
            """)
    }
}
