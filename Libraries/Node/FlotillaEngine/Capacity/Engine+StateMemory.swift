import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Tracks the memory of state machines in the `StateLedger`, and halts members whose state does not fit.
///
/// Leaders normally reject commands long before a member must halt. A member halts only if its node's limit was
/// lowered, or if the node was offline while the cluster grew. A halted member still votes and stores entries, and
/// restarts when enough memory is free.
extension Engine {
    func measureState(of server: HostedServer) {
        let bytes =
            server.estimatedMemoryBytes
            ?? (server.machine is AbsentMachine ? 0 : Int(clamping: server.log.snapshots.newestBytes))
        capacity.states.note(bytes: bytes, history: server.machine.historyBytes, of: server.slot)
        if let plan = capacity.estimator.plan { capacity.restores?.setFree(plan.ceiling - capacity.states.bytes) }
    }

    /// Records the memory of the member's state machine and the estimated size of its next snapshot. The snapshot is no
    /// larger than the state in memory, because values that are stored in the log are not copied into it.
    func measureStateAndSnapshot(of server: HostedServer) {
        measureState(of: server)
        capacity.states.note(
            nextSnapshot: min(capacity.states[server.slot], server.liveBytes), stored: server.liveBytes, of: server.slot
        )
    }

    /// Resets the recorded peak memory of the member's state machine. Called when a snapshot is durable, because a
    /// restart no longer replays the earlier, possibly larger states.
    func forgetEarlierSizes(of server: HostedServer) {
        if capacity.estimator.plan != nil, capacity.states.hasShrunk(server.slot) {
            // Drop the first log entry, so that new members receive the snapshot. Otherwise they would replay the whole
            // log, including the larger earlier states.
            logs.limitTail(of: server, toAfter: LogIndex(1))
        }
        capacity.states.snapshotEnded(of: server.slot)
        if server.hasMachine { measureStateAndSnapshot(of: server) }
    }

    /// Replaces a member's state machine, and resets the memory statistics that were recorded for the old state
    /// machine.
    func setMachine(_ machine: HostedMachine, of server: HostedServer) {
        (server.machine, server.lentMachine) = (machine, nil)
        capacity.states.remove(server.slot)
        measureStateAndSnapshot(of: server)
    }

    /// Halts `server` if its state machine has grown and the node's state machines now exceed `plan.ceiling`. Small
    /// state machines are exempt. Called after applying entries, if the node has a memory limit.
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

    /// Returns whether `server` may be halted for lack of memory. The catalogue is exempt, as are state machines
    /// without a memory estimate, whose size is only a guess.
    func mayHaltForMemory(_ server: HostedServer) -> Bool {
        !server.isCatalogue && server.estimatedMemoryBytes != nil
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

    /// Snapshots state machines that have shrunk, to reduce the memory that a restart would need. Also restarts one
    /// halted member if its state now fits. Called once a second.
    package func checkStateMemory(restart: (HostedServer) -> Void) {
        guard let plan = capacity.estimator.plan else { return }
        if capacity.states.peakBytes > max(plan.snapshotLevel, capacity.states.bytes + plan.snapshotLevel - plan.states)
        {
            for slot in capacity.states.mostShrunk {
                if let server = servers[slot: slot], !server.log.work.isWritingSnapshot { takeSnapshotSoon(of: server) }
            }
        }
        guard capacity.restores?.claimedBytes == 0,
            let slot = capacity.halted.next(within: memoryForHaltedServers, at: now),
            let server = servers[slot: slot]
        else { return }
        // If the member cannot be stopped now, a later check tries again.
        restart(server)
    }

    var memoryForHaltedServers: Int { (capacity.estimator.plan?.statesWithReserve ?? .max) - capacity.states.bytes }

    /// The number of bytes that a member reads from its segments at a time in order to apply them. The memory is
    /// divided among all members, because all may replay at the same time after a restart.
    var replayBytes: Int {
        let share = capacity.estimator.plan.map { max(16 << 10, $0.replay / max(1, servers.runningCount)) }
        return min(configuration.applyBytesPerTurn, share ?? .max)
    }

    package func size(of server: HostedServer) -> MemberSize {
        MemberSize(memoryBytes: stateBytes(of: server), diskBytes: server.liveBytes)
    }
}
