import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Why a member's state cannot be trusted, and how far the member's repair has come.
package struct MemberDistrust {
    enum Stage: Equatable {
        /// The member waits for a comparison that decides the dispute, and keeps applying entries.
        case disputed(isOfState: Bool, since: LogIndex)
        /// The member has diverged, and halts as soon as no worker thread uses its state.
        case halting
        /// The member has halted, and takes a snapshot as soon as it can, so that its state ends up in `discarded/`.
        case saving
        /// The member asks for a replacement once that snapshot is written.
        case saved
        /// The member asks for a replacement from a snapshot at or after this index.
        case replacing(from: LogIndex)
        /// The member has diverged again after a replacement, and stays halted.
        case abandoned
    }

    var stage: Stage
    package internal(set) var reason: String

    var isDisputed: Bool { if case .disputed = stage { true } else { false } }
    var needsChecks: Bool { [.halting, .saving, .saved].contains(stage) }
}

/// Keeps members that differ from their cluster from serving, and repairs them.
///
/// The state of a diverged member is permanently wrong, and any of its snapshots may be wrong too. A replay of the log can
/// diverge in the same way, so the only repair is a new member that starts from a recent snapshot of its leader. The
/// diverged member's Raft log and votes are still correct, so it takes part in its cluster until it is replaced. As a last
/// resort, it becomes leader to pass its log on, but it then neither serves clients nor sends snapshots.
extension Engine {
    private static let causes = "the state machine is not deterministic, or memory is corrupted"

    // MARK: Verdicts

    /// Halts a member that has lost a comparison, unless `haltDiffering` exempts it.
    func markDiverged(_ server: HostedServer, _ difference: MemberDifference) {
        guard mustHalt(server), server.distrust?.isDisputed ?? true else { return }
        setDistrust(MemberDistrust(stage: .halting, reason: "\(difference)"), of: server)
        continueRepair(of: server)
    }

    /// Keeps a member that differs from its leader from serving until a comparison decides which of them is right.
    func markDisputed(_ server: HostedServer, in range: ComparedRange) {
        guard mustHalt(server), server.distrust == nil || server.distrust?.isDisputed == true && range.subject == .state
        else { return }
        let reason = "it differs from its leader at entry \(range.last), and waits for the other voters to decide"
        let stage = MemberDistrust.Stage.disputed(isOfState: range.subject == .state, since: range.last)
        setDistrust(MemberDistrust(stage: stage, reason: reason), of: server)
    }

    /// Lets a disputed member serve again, because it is on the winning side of `range`.
    func settleDispute(of server: HostedServer, by range: ComparedRange) {
        guard case .disputed(let isOfState, let since)? = server.distrust?.stage, range.last >= since,
            range.subject == .state || !isOfState || !server.hasComparableSnapshots
        else { return }
        setDistrust(nil, of: server)
        for member in server.members { step(server, .snapshotEnded(member.uid)) }
    }

    private func mustHalt(_ server: HostedServer) -> Bool {
        switch configuration.haltDiffering {
        case .shipped: registry.isProven(server.creation.machine)
        case .all: true
        case .none: false
        }
    }

    /// Returns the error for requests that need the state of a halted or distrusted member.
    func refusalOfState(by server: HostedServer) -> FlotillaError? {
        if let failure = server.failure { return halted(server, failure) }
        return server.distrust.map {
            FlotillaError(.busy, "\(server.creation.id) does not serve, because \($0.reason)")
        }
    }

    // MARK: Repair

    func checkDivergences() {
        for server in trackedServers where !server.isObsolete && server.distrust?.needsChecks == true {
            continueRepair(of: server)
        }
    }

    func continueRepair(of server: HostedServer) {
        guard let distrust = server.distrust, !server.isLent else { return }
        // A state machine that keeps diverging would cause endless copies.
        let isRepeated = replacedClusters.contains(server.clusterID)
        switch distrust.stage {
        case .halting:
            server.distrust?.stage = .saving
            let remedy =
                isRepeated
                ? "The member was already rebuilt once, so it stays halted, and the cluster can be without failover. Correct "
                    + "the state machine, and restart this node"
                : "The member is rebuilt from a snapshot of its leader"
            let message = "its state can't be trusted, since \(distrust.reason): \(Self.causes). \(remedy)"
            if server.failure == nil {
                halt(server, MachineFailure(index: server.applied.next, message: message), isLocal: true)
            }
        case .saving where !server.log.work.isWritingSnapshot && server.applied <= server.core.durableIndex:
            server.distrust?.stage = .saved
            if server.hasMachine, !(server.machine is AbsentMachine) { takeSnapshot(of: server, .snapshot) }
        case .saved where !server.log.work.isWritingSnapshot:
            server.distrust?.stage = isRepeated ? .abandoned : .replacing(from: server.core.commitIndex)
            if !isRepeated { requestReplacement(of: server, because: distrust.reason) }
        default: break
        }
    }

    /// Prepares a member to rebuild a diverged member from a snapshot at or after `index`, in case it is or becomes leader.
    ///
    /// - Returns: Whether the member has such a snapshot.
    package func prepareToRebuild(from index: LogIndex, _ server: HostedServer) -> Bool {
        guard server.distrust == nil else { return false }
        guard server.log.floorIndex >= max(index, LogIndex(1)) else {
            let isComing = server.log.work.isWritingSnapshot || server.log.snapshots.newestIndex >= index
            if !isComing, server.applied >= index { takeSnapshotSoon(of: server) }
            return false
        }
        server.core.startsMembersFromSnapshot = true
        return true
    }

    // MARK: Restarts

    private func setDistrust(_ distrust: MemberDistrust?, of server: HostedServer) {
        server.distrust = distrust
        saveDistrust(distrust.map { $0.isDisputed ? .disputed : .diverged }, of: server.uid)
        if let refusal = refusalOfState(by: server) {
            for ticket in server.reads.drainReady() { refuse(ticket, of: server, refusal) }
        }
        checkFitnessToLead(of: server)
        trackTimeouts(of: server)
        sweep.markActive(server.slot)
        markDirty(server)
    }

    /// Keeps a starting member from serving if it was distrusted before.
    func recoverDistrust(of server: HostedServer) {
        guard let saved = distrusted.value[server.uid] else { return }
        guard mustHalt(server) else { return saveDistrust(nil, of: server.uid) }
        let stage: MemberDistrust.Stage = saved == .diverged ? .halting : .disputed(isOfState: true, since: .zero)
        setDistrust(
            MemberDistrust(stage: stage, reason: "it differed from other members before its restart"), of: server)
        continueRepair(of: server)
        // The member has not loaded its state, and its newest snapshot is the saved one.
        if saved == .diverged { server.distrust?.stage = .saved }
    }

    func saveDistrust(_ distrust: Distrust?, of uid: ServerUID) {
        distrusted.update { exchange(&$0[uid], with: distrust) != distrust }
        saveDistrusted()
    }

    package func saveDistrusted() {
        if let members = distrusted.beginSave() { start(.noteDistrusted(members), of: .none, .distrusted) }
    }

    func distrustedSaved(_ result: Result<StorageOutcome.Value, StorageError>) {
        do { if try distrusted.saveEnded(result) { saveDistrusted() } } catch { endNode(because: error) }
    }

    /// Records that a new member replaces `server`, so that a member that diverges is rebuilt only once.
    package func noteReplacement(of server: HostedServer) {
        if server.distrust != nil { replacedClusters.insert(server.clusterID) }
    }
}
