import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Approvals of machine versions (`MachineUpgrade.manual`). Clusters run no newer version before an operator says that
/// the upgrade is finished, so that each node can return to the release before.
extension Kernel {
    /// Which versions the code of this node can run, and which of them clusters may run.
    var versions: NodeVersions {
        NodeVersions(
            release: .current, isManual: configuration.machineUpgrade == .manual,
            machines: registry.names.compactMap { name in
                registry.versions(of: name).map { own in
                    NodeVersions.Machine(
                        name: name, lowest: own.lowerBound, highest: own.upperBound,
                        approved: approvals.version(of: name) ?? own.lowerBound)
                }
            })
    }

    /// Handles an operator's approval of machine versions.
    func approve(_ versions: [Approval], _ ticket: RequestTicket) {
        let known = versions.map { Approval(machine: $0.machine, version: $0.version) }
        if approvals.merge(known) { approvalsChanged() }
        guard !approvals.isSaved else { return respond(.done, to: ticket) }
        wait(ticket, for: (), in: &approvals.waiters)
        saveApprovals()
    }

    // MARK: Other nodes

    /// Sends the approvals to another node, which may have been down when they were given.
    func sendApprovals(to peer: Peer) {
        guard configuration.machineUpgrade == .manual else { return }
        var rest = approvals.all[...]
        while !rest.isEmpty {
            send(.machines([], approved: Array(rest.prefix(Limits.machinesPerFrame))), to: peer)
            rest = rest.dropFirst(Limits.machinesPerFrame)
        }
    }

    /// Handles approvals that another node has sent.
    func receiveApprovals(_ approved: [Approval]) {
        guard configuration.machineUpgrade == .manual, approvals.merge(approved) else { return }
        approvalsChanged()
    }

    private func approvalsChanged() {
        // Leaders check once more whether their clusters may run a higher version.
        versionNews += 1
        saveApprovals()
        for peer in peers where peer.isUp { sendApprovals(to: peer) }
    }

    // MARK: Versions from before

    /// If no approvals were saved before, approves the versions that the servers run: the release before has run them,
    /// too.
    func approveRunningVersions() {
        guard approvals.awaitsRunningVersions else { return }
        approvals.awaitsRunningVersions = servers.contains { server in
            server.failure == nil && (!server.hasMachine || server.applied < server.restart.applied)
        }
        if approvals.merge(
            servers.filter { !$0.isCatalogue }.map {
                Approval(machine: $0.creation.machine, version: $0.machineVersion)
            })
        {
            approvalsChanged()
        }
    }

    // MARK: Saving

    /// Saves the approvals, unless they are on disk.
    func saveApprovals() {
        guard let next = approvals.beginSave() else { return }
        start(.noteApprovals(next), of: .none, .approvals)
    }

    /// Called when the approvals were saved, or could not be. If the disk is full, housekeeping tries again each
    /// second.
    func approvalsSaved(_ result: Result<StorageOutcome.Value, StorageError>) {
        var answer = ClientResponse.done
        switch result {
        case .success:
            approvals.saveEnded(true)
            saveApprovals()
            guard approvals.isSaved else { return }
        case .failure(let error):
            approvals.saveEnded(false)
            guard error.cause?.isOutOfSpace == true else { return endNode(because: error) }
            answer = .error(
                FlotillaError(.busy, "node \(identity.name) has no disk space to store the approval: \(error.message)"))
        }
        respond(answer, to: approvals.waiters.drain())
    }
}
