import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Delivers the notifications that a state machine receives directly instead of through the Raft log: role changes,
/// snapshot installations and ticks.
extension Engine {
    // MARK: Roles

    /// Queues a notification that tells the state machine about its member's new role.
    func queueRole(_ role: MachineRole, of server: HostedServer) {
        server.monitors.roles.append(role)
        markDirty(server)
    }

    /// Delivers the queued role changes to the state machine.
    ///
    /// Delivery waits until the member has replayed all entries that it applied before its last restart, so that the
    /// resulting effects are based on the current state. A leader also waits until it has applied all entries whose
    /// effects are skipped because they may have run before the restart. The notification must follow those entries, so
    /// that the state machine can set the timers that their effects would have set.
    func notifyRoles(of server: HostedServer) {
        guard !server.monitors.roles.isEmpty, server.failure == nil, server.hasMachine, !server.isLent,
            server.distrust == nil,
            server.applied >= server.restart.applied,
            server.core.role != .leader || server.applied >= server.effectsSkippedThrough
        else { return }
        let roles = server.monitors.roles
        server.monitors.roles.removeAll()
        for role in roles {
            var effects = Effects()
            server.call(.notification) { $0.entered(role, effects: &effects) }
            issue(effects, of: server)
        }
    }

    /// Notifies the state machine that its cluster was deleted, before the state is released. This notification is the
    /// last one, and the state machine cannot prevent the deletion.
    package func notifyEndOfLife(of server: HostedServer) {
        server.hasEnded = true
        guard server.failure == nil, !server.isLent else { return }
        notifyRoles(of: server)
        var effects = Effects()
        server.call(.notification) { $0.entered(.endOfLife, effects: &effects) }
        issue(effects, of: server)
    }

    /// Notifies the state machine that a snapshot from another member has replaced its state.
    func notifyInstalled(_ server: HostedServer, replacing old: HostedMachine) {
        server.monitors.endsSeen = nil
        notifySessionMonitors(of: server)
        var effects = Effects()
        server.call(.notification) { $0.installed(at: server.applied, replacing: old, effects: &effects) }
        issue(effects, of: server)
        // Announce the follower role only if the member is still a follower. The member may have been elected during
        // the restore, and that role change has its own notification.
        if server.core.role == .follower { queueRole(.follower, of: server) }
    }

    // MARK: Time

    /// Delivers the once-per-second tick to the member's auxiliary state and, on the leader, to the state machine.
    func tickMachine(of server: HostedServer) {
        guard server.failure == nil, !server.isStopped, server.hasMachine else { return }
        guard !server.isLent else {
            workers.loan(of: server.flow)?.isTickDue = true
            return
        }
        if server.machine.hasAux { tellAux(.tick, of: server) }
        guard server.core.role == .leader, server.core.readyToServe else { return }
        raiseVersion(of: server)
        var effects = Effects()
        server.call(.tick) { $0.tick(at: logTime(of: server), effects: &effects) }
        dropHistoryIfUnwanted(of: server, effects: &effects)
        issue(effects, of: server)
    }
}

extension MachineRole {
    /// Converts a Raft role to the role that is reported to the state machine.
    init(_ role: Role) {
        switch role {
        case .follower: self = .follower
        case .preCandidate: self = .preCandidate
        case .candidate: self = .candidate
        case .leader: self = .leader
        }
    }
}
