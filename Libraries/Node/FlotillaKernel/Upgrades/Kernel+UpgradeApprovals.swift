import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Manages the approval of state machine versions for `MachineUpgrade.manual`. Clusters do not switch to a newer
/// version until an operator declares the upgrade finished, so that every node can be rolled back to the previous
/// release until then.
extension Kernel {
    /// The state machine versions that this node supports, and the highest approved version of each state machine.
    var versions: NodeVersions {
        NodeVersions(
            release: .current, isManual: configuration.machineUpgrade == .manual,
            machines: engine.registry.names.compactMap { name in
                engine.registry.versions(of: name).map { own in
                    NodeVersions.Machine(
                        name: name, lowest: own.lowerBound, highest: own.upperBound,
                        approved: approvals.version(of: name) ?? own.lowerBound)
                }
            })
    }

    /// Handles an operator's approval of state machine versions, and responds when the approval is saved.
    func approve(_ versions: [Approval], _ ticket: RequestTicket) {
        let known = versions.map { Approval(machine: $0.machine, version: $0.version) }
        if approvals.merge(known) { approvalsChanged() }
        guard !approvals.isSaved else { return engine.respond(.done, to: ticket) }
        engine.wait(ticket, for: (), in: &approvals.waiters)
        saveApprovals()
    }

    // MARK: Other nodes

    /// Sends all version approvals to `peer`, which may have been down when the operator gave the approvals.
    func sendApprovals(to peer: Peer) {
        guard configuration.machineUpgrade == .manual else { return }
        var rest = approvals.all[...]
        while !rest.isEmpty {
            engine.send(.machines([], approved: Array(rest.prefix(Limits.machinesPerFrame))), to: peer)
            rest = rest.dropFirst(Limits.machinesPerFrame)
        }
    }

    /// Merges the state machine version approvals that another node has sent.
    func receiveApprovals(_ approved: [Approval]) {
        guard configuration.machineUpgrade == .manual, approvals.merge(approved) else { return }
        approvalsChanged()
    }

    private func approvalsChanged() {
        // Make the leaders check again whether their clusters may run a higher version.
        engine.reconsiderVersions()
        saveApprovals()
        for peer in peers where peer.isUp { sendApprovals(to: peer) }
    }

    // MARK: Versions that were already running

    /// Approves the versions that the recovered members already run, if the node started without saved approvals. Those
    /// versions are safe to approve, because the previous release also ran them.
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

    /// Starts a job that saves the version approvals, unless the current approvals are already on disk.
    func saveApprovals() {
        guard let next = approvals.beginSave() else { return }
        engine.startJob(.noteApprovals(next)) { [unowned self] in approvalsSaved($0) }
    }

    /// Handles the result of the job that saves the version approvals. If the disk is full, the periodic checks retry
    /// the save every second.
    func approvalsSaved(_ result: Result<StorageOutcome.Value, StorageError>) {
        var answer = ClientResponse.done
        switch result {
        case .success:
            approvals.saveEnded(true)
            saveApprovals()
            guard approvals.isSaved else { return }
        case .failure(let error):
            approvals.saveEnded(false)
            guard error.cause?.isOutOfSpace == true else { return engine.endNode(because: error) }
            answer = .error(
                FlotillaError(.busy, "node \(identity.name) has no disk space to store the approval: \(error.message)"))
        }
        engine.respond(answer, to: approvals.waiters.drain())
    }
}
