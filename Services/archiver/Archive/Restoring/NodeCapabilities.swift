import FlotillaClient
import FlotillaFleet
import FlotillaWire
import NIOCore

/// The state machine, memory and disk space that a node needs to host a member of a restored cluster.
struct RestoreNeeds {
    var machine: String
    /// The version of the state machine at the restore point.
    var version: MachineVersion
    /// The size of the snapshot, which is a lower bound for the size of the member.
    var size: MemberSize
    /// The size of the log after the snapshot, which may add to the member's size.
    var logBytes: Int

    /// The member's size if its whole log adds to its state.
    var sizeWithLog: MemberSize { size + MemberSize(memoryBytes: logBytes, diskBytes: logBytes) }

    /// Describes the sizes for a dry run.
    var estimate: String {
        func mebibytes(_ bytes: Int) -> String { "\((bytes + (1 << 20) - 1) >> 20) MiB" }
        return
            "each member needs at least \(mebibytes(size.memoryBytes)) of memory and \(mebibytes(size.diskBytes)) of disk space"
            + (logBytes == 0 ? "" : ", and \(mebibytes(logBytes)) of log entries may add to both")
    }
}

/// Predicts whether nodes can run a restored cluster. All but the staging node make their own checks only after the old
/// cluster is deleted.
struct NodeCapabilities: Sendable {
    struct Node: Sendable {
        var mark = NodeMark.active
        var machines: [NodeVersions.Machine]
    }

    let nodes: [NodeName: Node]

    /// Checks that each of the named nodes accepts members, and has the state machine.
    ///
    /// - Throws: `FlotillaError` with `refused`.
    func check(_ needs: RestoreNeeds, on names: [NodeName]) throws {
        for name in names {
            guard let node = nodes[name] else { throw FlotillaError(.unreachable, "node \(name) was not checked") }
            if let obstacle = node.obstacle(to: needs, on: name) {
                throw FlotillaError(.refused, "nothing was deleted: \(obstacle.reason(on: name))")
            }
        }
    }
}

extension NodeCapabilities {
    /// Queries the nodes, and checks that the client has the permission to restore.
    init(_ client: FlotillaClient, nodes names: [NodeName]) async throws {
        let timeout = Duration.seconds(10)
        let roster = try await client.roster(timeout: timeout)
        let reports = try await client.upgradeStatus(timeout: timeout).nodes
        var nodes: [NodeName: Node] = [:]
        for name in names {
            guard let report = reports.first(where: { $0.name == name }) else {
                throw FlotillaError(.unreachable, "nothing was deleted: node \(name) did not list its state machines")
            }
            try await Self.checkPermission(of: client, at: report.address)
            nodes[name] = Node(
                mark: roster.currentDisk(of: name)?.mark ?? .active, machines: report.versions.machines)
        }
        self.init(nodes: nodes)
    }

    /// Checks that the client may restore clusters, so that a dry run fails as the restore would. A node
    /// checks permissions before arguments, so a request with invalid IDs tests the permission without creating
    /// anything.
    private static func checkPermission(of client: FlotillaClient, at address: NodeAddress) async throws {
        let request = ArchiveRequest.RestoreServer(
            cluster: .none, name: try ClusterName("permission-check"), uid: .none, machine: "kv",
            machineConfiguration: ByteBuffer(), timeoutMilliseconds: 0)
        do { try await client.restoreServer(request, at: address, timeout: .seconds(10)) } catch let error
            as FlotillaError where [.invalidArgument, .unsupported].contains(error.code)
        {
            // The node has rejected the deliberately invalid arguments, which proves that the client has passed the
            // permission check. A node of an earlier release does not stage members, so its permissions are not needed.
        }
    }
}

extension NodeCapabilities.Node {
    fileprivate func obstacle(to needs: RestoreNeeds, on name: NodeName) -> Eligibility.Obstacle? {
        // `Eligibility` treats an empty list of state machines as unknown and accepts the node. Reject the node here,
        // because a cluster must not be deleted on a guess.
        guard !machines.isEmpty else { return .lacksMachine(needs.machine, needs.version) }
        var facts = Eligibility.Node(name: name)
        facts.mark = mark
        facts.machines = machines.reduce(into: [:]) { $0[$1.name] = min($1.lowest, $1.highest)...$1.highest }
        return Eligibility(for: .request, machine: (needs.machine, needs.version)).verdict(on: facts).obstacle
    }
}
