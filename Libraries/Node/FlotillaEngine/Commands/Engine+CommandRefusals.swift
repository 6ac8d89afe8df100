import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Rejects commands because of the member's role or state, and writes the rejection frames. For backpressure, see
/// `Engine+FullDiskAndMemoryRefusals`.
extension Engine {
    /// Returns an error if `server` cannot append entries for clients because it is not the leader, is transferring
    /// leadership, or its cluster is being deleted. Does not check memory or disk space.
    func refusalOfEntries(by server: HostedServer) -> FlotillaError? {
        server.core.leadsUndisturbed() ? nil : reasonToRefuseEntries(by: server)
    }

    /// The slow path of `refusalOfEntries(by:)`. Not inlined, because the compiler copies the whole Raft state for
    /// these checks.
    @inline(never)
    private func reasonToRefuseEntries(by server: HostedServer) -> FlotillaError? {
        guard server.core.role == .leader else { return notLeader(server) }
        if let target = server.core.transferTarget {
            return FlotillaError(
                .transferring, "leadership is being handed over", leader: server.name(of: target))
        }
        if server.core.isRetiring {
            return FlotillaError(
                .transferring, "\(server.creation.id) is no longer a voter and is transferring leadership")
        }
        return server.core.endIndex == nil ? nil : beingDeleted(server)
    }

    /// Returns an error if the role or state of `server` prevents it from accepting commands, or otherwise `nil`. Does
    /// not check memory or disk space.
    func refusalOfCommands(by server: HostedServer) -> FlotillaError? {
        refusalOfClients(by: server) ?? (isVersionKnown(to: server) ? nil : versionIsUnknown(server))
    }

    /// Returns an error if `server` can accept neither commands nor new sessions, or otherwise `nil`.
    func refusalOfClients(by server: HostedServer) -> FlotillaError? {
        if server.core.role == .leader, let refusal = refusalOfHalted(server) { return refusal }
        if let refusal = refusalOfEntries(by: server) { return refusal }
        return isStopping ? FlotillaError(.shuttingDown, "node \(identity.name) is stopping") : nil
    }

    /// Returns the retryable error for commands that a new leader cannot validate yet, because it does not know the
    /// state machine version.
    func versionIsUnknown(_ server: HostedServer) -> FlotillaError {
        FlotillaError(
            .busy, "\(server.creation.id) has just become leader, and does not know its state machine version yet")
    }

    /// Returns the error with which a leader rejects commands if it is halted or distrusted.
    func refusalOfHalted(_ server: HostedServer) -> FlotillaError? {
        guard let failure = server.failure else { return server.isPlain ? nil : refusalOfState(by: server) }
        let error = halted(server, failure)
        guard mayBeServedByOthers(server) else { return error }
        return FlotillaError(.transferring, "\(error.message); another member will become leader")
    }

    /// Returns whether another member may be able to take over from a leader whose state machine has failed. That
    /// requires a failure that is local to this node, and another voter to which a leadership transfer has not already
    /// failed.
    private func mayBeServedByOthers(_ server: HostedServer) -> Bool {
        server.isFailureLocal && !server.handover.isExhausted(.cannotServe)
            && server.core.configuration.voters.count > 1
    }

    package func notLeader(_ server: HostedServer) -> FlotillaError {
        if server.isFrozen { return frozen(server) }
        let leader = server.name(of: server.core.leader)
        return FlotillaError(
            .notLeader, "\(server.creation.id) is not the leader\(leader.map { "; the leader is \($0)" } ?? "")",
            leader: leader)
    }

    package func halted(_ server: HostedServer, _ failure: MachineFailure) -> FlotillaError {
        FlotillaError(.halted, "the state machine of \(server.creation.id) has failed \(failure)")
    }

    /// Rejects all commands in the body of a `commands` frame with `error`, without looking up the member or decoding
    /// the commands.
    func refuseCommands(_ body: ByteBuffer, _ error: FlotillaError, on link: Link) throws(WireError) {
        let head = try CommandBatch.Head(of: body)
        try refuse(head.items, count: head.count, server: head.target, error, on: link)
    }

    /// Rejects the `count` commands in `items` with `error`. None of the commands may have been appended.
    func refuse(
        _ items: ByteBuffer, count: Int, server: ServerUID, _ error: FlotillaError, on link: Link
    ) throws(WireError) {
        var correlations: [UInt64] = []
        items.withUnsafeReadableBytes { bytes in
            var cursor = CommandBatch.Cursor(over: bytes)
            while correlations.count < count, let item = cursor.item {
                correlations.append(item.correlation)
                cursor.advance(past: item)
            }
        }
        guard correlations.count == count else {
            throw WireError(.truncated, "command \(correlations.count) of a frame is longer than the frame")
        }
        reject(correlations, server: server, error, on: link)
    }

    /// Sends one frame that rejects the commands or queries with the given correlation IDs.
    func reject(_ correlations: [UInt64], server: ServerUID, _ error: FlotillaError, on link: Link) {
        guard !correlations.isEmpty else { return }
        let rejections = Rejections(server: server, error: error, correlations: correlations)
        link.write { $0.writeFrame(.rejections) { rejections.encode(into: &$0) } }
        markDirty(link)
    }

    /// Rejects commands that this member has appended, and subtracts them from their connections' counts of outstanding
    /// commands.
    func reject(_ waiters: [PendingReplies.Waiter], by server: HostedServer, _ error: FlotillaError) {
        var rest = waiters[...]
        while let first = rest.first {
            // Consecutive commands of one connection share a frame.
            let run = rest.prefix { $0.link == first.link }.prefix(Limits.openCommandsPerConnection)
            rest = rest.dropFirst(run.count)
            guard let link = links[first.link] else { continue }
            link.openCommands -= run.count(where: \.isCounted)
            link.openCommandBytes -= run.reduce(0) { $0 + ($1.isCounted ? $1.bytes : 0) }
            reject(run.map(\.correlation), server: server.uid, error, on: link)
        }
    }

    /// Returns the error for requests to a member whose log contains the entry that deletes its cluster.
    package func beingDeleted(_ server: HostedServer) -> FlotillaError {
        FlotillaError(.deleted, "cluster \(server.creation.clusterName) is being deleted")
    }

    /// Returns the error for a request that would change a frozen copy.
    package func frozen(_ server: HostedServer) -> FlotillaError {
        let name = server.creation.clusterName
        return FlotillaError(
            .refused,
            """
            \(name) is a frozen copy, which only answers queries. To let it take commands, fire timers and call \
            handlers, run \(command: "flotilla cluster unfreeze \(name)")
            """)
    }

    /// Rejects the commands at and after `index` that wait for their replies.
    package func rejectCommands(of server: HostedServer, from index: LogIndex, _ error: FlotillaError) {
        reject(server.pending.drain(from: index), by: server, error)
    }
}
