import FlotillaConsensus
import FlotillaKernel
import FlotillaLog
import FlotillaWire

/// The phase in which one node still lacks a state machine, while all other faults are healed.
extension World {
    /// Schedules the restart after which the node in `plan.options.nodeWithoutMachine` lacks a state machine.
    func planNodeWithoutMachine() {
        guard let nodeWithoutMachine = plan.options.nodeWithoutMachine, !plan.faults.isEmpty else { return }
        scheduler.after(plan.options.activeNanoseconds / 1_000 * UInt64(nodeWithoutMachine.start)) { [self] in
            guard isRunning else { return }
            note("n\(nodeWithoutMachine.node + 1) lacks a machine")
            computers[nodeWithoutMachine.node].change(
                to: .without(plan.options.clusters[nodeWithoutMachine.cluster].machine))
        }
    }

    /// Waits until every cluster that has a majority of healthy voters serves requests, although one node lacks a state
    /// machine. That node must also release the write-ahead log files and memory that it does not need.
    ///
    /// - Returns: Whether both conditions were met in time.
    func serveBesideNodeWithoutMachine() -> Bool {
        guard let nodeWithoutMachine = plan.options.nodeWithoutMachine, !plan.faults.isEmpty else { return true }
        let computer = computers[nodeWithoutMachine.node]
        defer { computer.change(to: .newest) }
        let clusters = plan.options.clusters.indices.filter { hasMajority($0, beside: nodeWithoutMachine) }
        note("everybody serves beside n\(nodeWithoutMachine.node + 1)")
        guard advance(for: Self.healLimit, until: { clusters.allSatisfy { self.hasLeader($0) } }) else { return false }
        var open = clusters.count
        for cluster in clusters {
            ask(drawer.lastWrite(to: plan.options.clusters[cluster].machine), of: cluster) { open -= 1 }
        }
        return serveAndLetGo(
            serve: { open == 0 && (computer.serving != nil || computer.isRefusing) }, letGo: { self.letsGo(computer) })
    }

    /// Waits until the clusters serve requests under load (`serve`), and the nodes are within their limits for
    /// write-ahead log files and memory (`letGo`).
    ///
    /// A disk that writes a segment for every few entries may never catch up with clients that keep writing. If the
    /// clusters serve but the nodes stay over their limits, the clients are therefore paused and the limits are checked
    /// again.
    func serveAndLetGo(serve: () -> Bool, letGo: () -> Bool) -> Bool {
        if advance(for: Self.healLimit, until: { serve() && letGo() }) { return true }
        wantsWork = false
        defer { wantsWork = true }
        return serve() && advance(for: Self.healLimit, until: letGo)
    }

    /// Returns whether every configuration that a cluster may be using has a majority of voters that have both an
    /// intact disk and the state machine.
    private func hasMajority(_ cluster: Int, beside nodeWithoutMachine: NodeWithoutMachine) -> Bool {
        let lacks = plan.options.clusters[cluster].machine == plan.options.clusters[nodeWithoutMachine.cluster].machine
        let known = checker.configurations(of: clusterNames[cluster])
        return !known.isEmpty
            && known.allSatisfy { hasGoodMajority($0, without: lacks ? nodeWithoutMachine.node : nil) }
    }

    private func hasLeader(_ cluster: Int) -> Bool {
        guard let leader = leader(of: cluster)?.server else { return false }
        return leader.core.readyToServe && leader.failure == nil && leader.core.transferTarget == nil
    }

    /// Returns whether a node is within its limits for write-ahead log files and for entries in memory. The memory
    /// limit is waived while the node has uncommitted entries, because they stay in memory and a cluster without a
    /// majority cannot commit them.
    func letsGo(_ computer: Computer) -> Bool {
        guard let kernel = computer.serving?.kernel else { return true }
        let waitsForMajority = plan.options.clusters.indices.contains { cluster in
            servers(of: cluster).contains {
                $0.host == computer.number && $0.server.core.commitIndex < $0.server.core.lastIndex
            }
        }
        return (kernel.engine.fullLogFiles <= plan.options.logFilesBehind || kernel.engine.keepsLogOfUnread)
            && (waitsForMajority || kernel.engine.bytesInMemory <= plan.options.memoryTableBytes)
    }

    /// Waits until all nodes are within their limits for write-ahead log files and memory. A node with a slow disk and
    /// tiny segments may need minutes to flush its entries, so the timeout restarts as long as every node that is over
    /// its limits keeps flushing.
    func allLetGo() -> Bool {
        func flushed(on computer: Computer) -> UInt64 {
            (computer.serving?.kernel?.hostedServers ?? []).reduce(0) { $0 + $1.log.flushed.rawValue }
        }
        var before = computers.map(flushed)
        while !advance(for: Self.healLimit, until: { self.computers.allSatisfy { self.letsGo($0) } }) {
            let now = computers.map(flushed)
            guard computers.allSatisfy({ letsGo($0) || now[$0.number] > before[$0.number] }), isRunning else {
                return false
            }
            before = now
        }
        return true
    }

    /// A description of the write-ahead log files and memory held by the nodes that are over their limits.
    var whatIsHeld: String {
        computers.filter { !letsGo($0) }.map { computer in
            let kernel = computer.serving?.kernel
            return "\(computer.name) keeps \(kernel?.engine.fullLogFiles ?? 0) full log files and "
                + "\(kernel?.engine.bytesInMemory ?? 0) bytes in memory"
        }.joined(separator: ", ")
    }
}
