import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Forwards simulation events to the checks on cluster names, membership and nodes.
extension Checker {
    /// Records a request that an operator sends to a node, so that later checks know which changes were requested.
    func asked(_ request: ClientRequest, of host: Int) {
        if case .startCluster(let start) = request { firstElections.note(start) }
        let kernel = world.computers[host].serving?.kernel
        if case .changeMembers(let uid, let change, _, _) = request {
            for server in kernel?.hostedServers ?? [] where server.uid == uid { sizes.note(change, of: server) }
        }
        finalAnswers.note(request, to: kernel)
    }

    /// Checks the response to an operator's request if the response reports a deleted cluster, and records nodes that
    /// are reported as empty.
    func answered(_ request: ClientRequest, with response: ClientResponse) {
        do throws(Violation) {
            try finalAnswers.check(response, to: request, hasEnded: hasEnded)
        } catch { world.fail(error) }
    }

    /// Records an event that a node has logged, such as a peer connecting or a member reporting corruption.
    func heard(_ event: KernelEvent, from host: Int) {
        firstElections.note(event, on: host, at: world.scheduler.now)
        switch event {
        case .nodeMarked(_, let node, .forgotten) where world.computers[host].hosts(node): borders.noteForgotten(host)
        case .engine(.serverCorrupted(let id, _)):
            if let server = uid(of: id, on: host) { corruptedServers.add(server, on: host) }
        default: break
        }
    }

    /// Returns whether a member has reported that its data is corrupted. Such a member halts, but still votes until it
    /// is replaced.
    func hasAskedForReplacement(_ id: ServerID, on host: Int) -> Bool {
        uid(of: id, on: host).map { corruptedServers.contains($0, on: host) } ?? false
    }

    private func uid(of id: ServerID, on host: Int) -> ServerUID? {
        world.computers[host].process?.kernel?.hostedServers.first { $0.creation.id == id }?.uid
    }

    /// Checks the frames that a node sends to a client or peer, if the node knows that it was removed with `node
    /// forget`.
    func sends(_ bytes: ByteBuffer, from host: Int) {
        guard borders.isForgotten(host) else { return }
        var rest = bytes
        do throws(Violation) {
            while let frame = FrameChaos.nextFrame(of: &rest) {
                try FleetBorders.check(frameOfForgotten: frame.type, from: host)
            }
        } catch { world.fail(error) }
    }

    /// Runs the node-level checks. Called after each turn of the node's event loop.
    func checkNode(_ kernel: Kernel, on host: Int) {
        do throws(Violation) {
            try finalAnswers.check(kernel, of: world.computers[host])
            try borders.check(kernel, of: world.computers[host])
            if world.plan.options.heals { try healing.check(kernel) }
        } catch { world.fail(error) }
    }

    /// Checks the state that a node has recovered from its disk at startup.
    func checkRecovery(_ recovered: RecoveredNode, of node: NodeID, on host: Int) {
        if recovered.roster?[node]?.mark == .forgotten { borders.noteForgotten(host) }
        do throws(Violation) {
            for server in recovered.lost { try CorruptedServers.check(server, on: host) }
        } catch { world.fail(error) }
    }
}
