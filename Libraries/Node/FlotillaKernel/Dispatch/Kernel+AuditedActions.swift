import FlotillaWire

/// Describes the requests that change something, for the audit trail.
extension Kernel {
    /// Describes what a request changes; `nil` for a request that is not audited.
    func auditedAction(of request: ClientRequest) -> String? {
        switch request {
        case .startCluster(let start): "create members on \(start.nodes.abridged)"
        case .transferLeadership(_, let node, _): "transfer leadership to \(node)"
        case .triggerElection: "start an election on \(name)"
        case .changeMembers(let uid, let change, _, _): action(of: change, by: uid)
        case .deleteCluster: "delete the cluster"
        case .controlServer(let cluster, let control, _), .fleet(.controlServer(let cluster, _, let control, _)):
            "\(control) \(cluster)@\(name)"
        case .startServer: "create a member on \(name)"
        case .archive(.restoreServer(let restore)): "begin to restore \(restore.name)@\(name)"
        case .archive(.decideRestore(_, let decision, _)):
            decision.replaced.map { "delete cluster \($0.cluster) in order to replace it" } ?? "finish the restore"
        case .archive(.unfreeze): "unfreeze the cluster"
        case .meetNode(let node, let address, _): "connect to node \(node) at \(address)"
        case .forgetNode(let node, let disks, let isDryRun, _):
            isDryRun || disks.isEmpty ? "check whether node \(node) can be forgotten" : "forget node \(node)"
        case .approveVersions(let approvals): "approve \(approvals.map { "\($0.machine) \($0.version)" }.abridged)"
        case .rebuildNode(let node): "rebuild node \(node)"
        case .fleet(.markNode(let id, let mark, _)): "mark node \(roster[id]?.name.description ?? "\(id)") as \(mark)"
        case .fleet(.drainNode(let isDrained)): "\(isDrained ? "drain" : "undrain") node \(name)"
        case .fleet(.approveFormatLevel(let level)): "approve format level \(level)"
        default: nil
        }
    }

    func auditedAction(of request: HealingRequest) -> String? {
        switch request.action {
        case .setIntent(_, let intent): "set the size to \(intent.voters), \(intent.isManaged ? "managed" : "pinned")"
        case .forgetCluster(_, let isForced): "forget the name" + (isForced ? " by force" : "")
        case .forceShrink(let cluster, _): "shrink \(cluster)@\(name) by force"
        case .awaitReadiness, .listNames: nil
        }
    }

    private func action(of change: MemberChange, by leader: ServerUID) -> String {
        switch change {
        case .add(let node, let role): "add a \(role == .nonVoter ? "non-voter" : "voter") on \(node)"
        case .remove(let member): "remove \(member)"
        case .move(let uid, let node): "move \(servers[leader]?.name(of: uid)?.description ?? "\(uid)") to \(node)"
        }
    }
}
