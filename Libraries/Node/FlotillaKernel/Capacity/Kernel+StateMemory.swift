import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Keeps the ledger of states, and halts servers whose states don't fit.
///
/// Leaders refuse growth long before that. It happens on a node whose limit was lowered, or that was away while the others
/// grew. Such a server votes and stores entries, and starts again once there is room.
extension Kernel {
    func measureState(of server: HostedServer) {
        let bytes =
            server.machine.estimatedMemoryBytes
            ?? (server.machine is AbsentMachine ? 0 : Int(clamping: server.log.snapshots.newestBytes))
        capacity.states.note(bytes: bytes, history: server.machine.historyBytes, of: server.slot)
        if let plan = capacity.estimator.plan { capacity.restores?.setFree(plan.ceiling - capacity.states.bytes) }
    }

    /// Also estimates the next snapshot. It has at most what is in memory, since values in the log stay there.
    func measureStateAndSnapshot(of server: HostedServer) {
        measureState(of: server)
        capacity.states.note(nextSnapshot: min(capacity.states[server.slot], server.liveBytes), of: server.slot)
    }

    /// Called when a snapshot is durable, from which restarts begin now.
    func forgetEarlierSizes(of server: HostedServer) {
        if capacity.estimator.plan != nil, capacity.states.hasShrunk(server.slot) {
            // New members must begin from it too. They would apply the whole log if its first entry were still there.
            logs.limitTail(of: server, toAfter: LogIndex(1))
        }
        capacity.states.snapshotEnded(of: server.slot)
        if server.hasMachine { measureStateAndSnapshot(of: server) }
    }

    /// Gives a server another machine, whose size does not continue that of the old one.
    func setMachine(_ machine: HostedMachine, of server: HostedServer) {
        server.machine = machine
        capacity.states.remove(server.slot)
        measureStateAndSnapshot(of: server)
    }

    /// Called after a server has applied entries, if the node has a memory limit.
    @inline(never)
    func haltIfTooLarge(_ server: HostedServer, _ plan: MemoryPlan) {
        let before = capacity.states[server.slot]
        measureState(of: server)
        let bytes = capacity.states[server.slot]
        guard capacity.states.bytes > plan.ceiling, bytes > max(before, plan.smallState), mayHaltForMemory(server)
        else {
            return
        }
        haltForMemory(server, needing: bytes)
    }

    /// The size of a machine without an estimate is only a guess.
    func mayHaltForMemory(_ server: HostedServer) -> Bool {
        !server.isCatalogue && server.machine.estimatedMemoryBytes != nil
    }

    func haltForMemory(_ server: HostedServer, needing bytes: Int) {
        guard server.failure == nil else { return }
        let message =
            "its state of at least \(bytes) bytes does not fit into memory-max-bytes of \(identity.name); "
            + "increase that limit, or delete data"
        halt(server, MachineFailure(index: server.applied.next, message: message), isLocal: true)
        setMachine(AbsentMachine(), of: server)
        capacity.halted.add(server.slot, needing: bytes, at: now)
    }

    /// Takes the snapshots that lower what a restart needs, and restarts a halted server that fits. Called once a second.
    func checkStateMemory() {
        guard let plan = capacity.estimator.plan else { return }
        if capacity.states.peakBytes > max(plan.snapshotLevel, capacity.states.bytes + plan.snapshotLevel - plan.states)
        {
            for slot in capacity.states.mostShrunk {
                if let server = servers[slot: slot], !server.log.work.isWritingSnapshot { takeSnapshotSoon(of: server) }
            }
        }
        guard capacity.restores?.claimedBytes == 0,
            let slot = capacity.halted.next(within: memoryForHaltedServers, at: now),
            let server = servers[slot: slot], stopServer(of: server.creation.clusterName) == nil
        else { return }
        stopped.restarting.insert(server.uid)
    }

    var memoryForHaltedServers: Int { (capacity.estimator.plan?.statesWithReserve ?? .max) - capacity.states.bytes }

    /// How many bytes a server reads from its segments at a time to apply them. After a restart all may do so at once.
    var replayBytes: Int {
        let share = capacity.estimator.plan.map { max(16 << 10, $0.replay / max(1, servers.runningCount)) }
        return min(configuration.applyBytesPerTurn, share ?? .max)
    }
}
