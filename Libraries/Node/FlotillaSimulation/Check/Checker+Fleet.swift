import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Passes the events of a world to the checks of cluster names, members and nodes.
extension Checker {
    /// An operator sends a request to a node.
    func asked(_ request: ClientRequest, of host: Int) {
        if case .startCluster(let start) = request { firstElections.note(start) }
        let kernel = world.computers[host].serving?.kernel
        if case .changeMembers(let uid, let change, _, _) = request {
            for server in kernel?.hostedServers ?? [] where server.uid == uid { sizes.note(change, of: server) }
        }
        finalAnswers.note(request, to: kernel)
    }

    /// An operator gets an answer.
    func answered(_ request: ClientRequest, with response: ClientResponse) {
        do throws(Violation) {
            try finalAnswers.check(response, to: request, hasEnded: hasEnded)
        } catch { world.fail(error) }
    }

    /// A node has logged something.
    func heard(_ event: KernelEvent, from host: Int) {
        firstElections.note(event, on: host, at: world.scheduler.now)
        switch event {
        case .nodeMarked(_, let node, .forgotten) where world.computers[host].hosts(node): borders.noteForgotten(host)
        case .serverDamaged(let id, _): if let server = uid(of: id, on: host) { damagedServers.add(server, on: host) }
        default: break
        }
    }

    /// Whether a server has reported that it is damaged. Such a server halts, but still votes until it is replaced.
    func hasAskedForReplacement(_ id: ServerID, on host: Int) -> Bool {
        uid(of: id, on: host).map { damagedServers.contains($0, on: host) } ?? false
    }

    private func uid(of id: ServerID, on host: Int) -> ServerUID? {
        world.computers[host].process?.kernel?.hostedServers.first { $0.creation.id == id }?.uid
    }

    /// A node sends frames to a client or to another node.
    func sends(_ bytes: ByteBuffer, from host: Int) {
        guard borders.isForgotten(host) else { return }
        var rest = bytes
        do throws(Violation) {
            while let frame = FrameChaos.nextFrame(of: &rest) {
                try FleetBorders.check(frameOfForgotten: frame.type, from: host)
            }
        } catch { world.fail(error) }
    }

    /// Checks a whole node after each of its turns.
    func checkNode(_ kernel: Kernel, on host: Int) {
        do throws(Violation) {
            try finalAnswers.check(kernel, of: world.computers[host])
            try borders.check(kernel, of: world.computers[host])
            if world.plan.options.heals { try healing.check(kernel) }
        } catch { world.fail(error) }
    }

    /// Checks what a process has recovered from its disk.
    func checkRecovery(_ recovered: RecoveredNode, of node: NodeID, on host: Int) {
        if recovered.roster?[node]?.mark == .forgotten { borders.noteForgotten(host) }
        do throws(Violation) {
            for server in recovered.lost { try DamagedServers.check(server, on: host) }
        } catch { world.fail(error) }
    }
}
