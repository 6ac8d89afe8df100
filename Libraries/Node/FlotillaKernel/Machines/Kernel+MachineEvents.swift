import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// What machines are told directly and not through the log: roles, installed snapshots, and ticks.
extension Kernel {
    // MARK: Roles

    /// Queues a role for the machine to be told of.
    func queueRole(_ role: MachineRole, of server: HostedServer) {
        server.monitors.roles.append(role)
        markDirty(server)
    }

    /// Tells the machine what its server has become, once it has applied all that was applied before the last restart:
    /// the effects that it issues then follow from its state. A leader's machine also waits for all entries whose
    /// effects are skipped, since it must set the timers that those would have set.
    func notifyRoles(of server: HostedServer) {
        guard !server.monitors.roles.isEmpty, server.failure == nil, server.hasMachine,
            server.applied >= server.restart.applied,
            server.core.role != .leader || server.applied >= server.effectsSkippedThrough
        else { return }
        let roles = server.monitors.roles
        server.monitors.roles.removeAll()
        for role in roles {
            var effects = Effects()
            server.machine.entered(role, effects: &effects)
            issue(effects, of: server)
        }
    }

    /// Tells the machine that its cluster has ended, before its state is released. This is the last that it is told,
    /// and it has no say in it.
    func notifyEndOfLife(of server: HostedServer) {
        guard server.failure == nil else { return }
        notifyRoles(of: server)
        var effects = Effects()
        server.machine.entered(.endOfLife, effects: &effects)
        issue(effects, of: server)
    }

    /// Tells the machine that another member's snapshot has replaced its state.
    func notifyInstalled(_ server: HostedServer, replacing old: HostedMachine) {
        server.monitors.endsSeen = nil
        notifySessionMonitors(of: server)
        var effects = Effects()
        server.machine.installed(at: server.applied, replacing: old, effects: &effects)
        issue(effects, of: server)
        // The server may have been elected while its machine was made, and the machine was told so.
        if server.core.role == .follower { queueRole(.follower, of: server) }
    }

    // MARK: Time

    /// Tells a machine that a second has passed.
    func tickMachine(of server: HostedServer) {
        guard server.failure == nil, !server.isStopped, server.hasMachine else { return }
        if server.machine.hasAux { tellAux(.tick, of: server) }
        guard server.core.role == .leader, server.core.readyToServe else { return }
        raiseVersion(of: server)
        var effects = Effects()
        server.machine.tick(at: logTime(of: server), effects: &effects)
        dropHistoryIfUnwanted(of: server, effects: &effects)
        issue(effects, of: server)
    }
}

extension MachineRole {
    /// The role that a machine is told of.
    init(_ role: Role) {
        switch role {
        case .follower: self = .follower
        case .preCandidate: self = .preCandidate
        case .candidate: self = .candidate
        case .leader: self = .leader
        }
    }
}
