import FlotillaConsensus
import FlotillaFleet
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Rejects commands because of the server's role or state, and writes the rejection frames. For backpressure, see
/// `Kernel+FullDiskAndMemoryRefusals`.
extension Kernel {
    /// Why a server can't append anything for clients, whether there is room or not; `nil` if it can.
    func refusalOfEntries(by server: HostedServer) -> FlotillaError? {
        server.core.leadsUndisturbed() ? nil : reasonToRefuseEntries(by: server)
    }

    /// Not inlined, because the compiler copies the whole core for these checks.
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

    /// Why a server takes no commands, whether there is room or not; `nil` if it does.
    func refusalOfCommands(by server: HostedServer) -> FlotillaError? {
        refusalOfClients(by: server) ?? (isVersionKnown(to: server) ? nil : versionIsUnknown(server))
    }

    /// Why a server takes neither commands nor new sessions; `nil` if it does.
    func refusalOfClients(by server: HostedServer) -> FlotillaError? {
        if server.core.role == .leader, let refusal = refusalOfHalted(server) { return refusal }
        if let refusal = refusalOfEntries(by: server) { return refusal }
        return isStopping ? FlotillaError(.shuttingDown, "node \(identity.name) is stopping") : nil
    }

    /// The error for commands that a new leader can't check yet. Clients send them again.
    func versionIsUnknown(_ server: HostedServer) -> FlotillaError {
        FlotillaError(
            .busy, "\(server.creation.id) has just become leader, and does not know its state machine version yet")
    }

    /// Why a leader whose machine has failed takes no commands; `nil` if the machine works.
    func refusalOfHalted(_ server: HostedServer) -> FlotillaError? {
        guard let failure = server.failure else { return nil }
        let error = halted(server, failure)
        guard mayBeServedByOthers(server) else { return error }
        return FlotillaError(.transferring, "\(error.message); another member will become leader")
    }

    /// Whether another member may serve in place of a leader whose machine has failed: the cause is on this node, and
    /// not all others were asked in vain to lead.
    private func mayBeServedByOthers(_ server: HostedServer) -> Bool {
        server.isFailureLocal && !server.handover.isExhausted(.cannotServe)
            && server.core.configuration.voters.count > 1
    }

    func notLeader(_ server: HostedServer) -> FlotillaError {
        let leader = server.name(of: server.core.leader)
        return FlotillaError(
            .notLeader, "\(server.creation.id) is not the leader\(leader.map { "; the leader is \($0)" } ?? "")",
            leader: leader)
    }

    func halted(_ server: HostedServer, _ failure: MachineFailure) -> FlotillaError {
        FlotillaError(.halted, "the state machine of \(server.creation.id) has failed \(failure)")
    }

    /// Rejects all commands of a frame before anything is looked at.
    func refuseCommands(_ body: ByteBuffer, _ error: FlotillaError, on link: Link) throws(WireError) {
        var head = WireReader(body)
        let uid: ServerUID = try head.identifier()
        let count = Int(try head.integer(as: UInt32.self))
        _ = try head.integer(as: UInt32.self)
        guard count <= Limits.openCommandsPerConnection else {
            throw WireError(.limit, "\(count) commands in a frame, the limit is \(Limits.openCommandsPerConnection)")
        }
        try refuse(head.rest, count: count, server: uid, error, on: link)
    }

    /// Rejects all commands of a frame. None of them was appended.
    func refuse(
        _ items: ByteBuffer, count: Int, server: ServerUID, _ error: FlotillaError, on link: Link
    ) throws(WireError) {
        var reader = WireReader(items)
        var correlations: [UInt64] = []
        for _ in 0..<count {
            let length = Int(try reader.integer(as: UInt32.self))
            _ = try reader.integer(as: UInt32.self)
            correlations.append(try reader.integer())
            _ = try reader.slice(length)
        }
        reject(correlations, server: server, error, on: link)
    }

    /// Rejects some commands or queries, in one frame.
    func reject(_ correlations: [UInt64], server: ServerUID, _ error: FlotillaError, on link: Link) {
        guard !correlations.isEmpty else { return }
        let rejections = Rejections(server: server, error: error, correlations: correlations)
        link.write { $0.writeFrame(.rejections) { rejections.encode(into: &$0) } }
        markDirty(link)
    }

    /// Rejects commands that were appended here, and stops counting them as open on their connections.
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
}
