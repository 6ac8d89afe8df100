import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaWire

/// Implements `restore --all`: restores every cluster that was not deleted under its original name, several clusters in
/// parallel.
///
/// No progress is recorded. A repeated run infers from the nodes which clusters are already restored, and completes the
/// rest.
struct FleetRestoration: Sendable {
    /// The maximum number of clusters that are restored concurrently. Each restore holds a few MiB of memory.
    private static let atOnce = 16
    private static let timeout = Duration.seconds(60)

    /// The result of the restore for one cluster name.
    struct Outcome: Encodable, Sendable {
        enum Result: String, Encodable, CaseIterable {
            case restored
            case restoredEarlier = "restored earlier"
            case leftOut = "left out"
            case failed
            /// A dry run has found no obstacle.
            case checked
        }

        var cluster: String
        var result: Result
        /// The ID of the archived cluster.
        var archivedID: String?
        /// The index and timestamp of the last restored log entry.
        var index: UInt64?
        var time: String?
        var members: [String]?
        /// Why the cluster was not restored, or how the restored cluster differs from the original.
        var note: String?

        fileprivate mutating func add(note text: String) { note = note.map { "\($0); \(text)" } ?? text }
    }

    /// The state of the fleet before the first cluster is restored.
    private struct Fleet {
        let list: FlotillaClient.ClusterList
        let site: RestoreSite
        let admission: RestoreAdmission
        /// The state machines of each node. Queried only with `--replace` or `--dry-run`.
        let capabilities: NodeCapabilities?
    }

    let client: FlotillaClient
    let backups: any Backups
    /// The point in time to restore, in nanoseconds since 1970; `nil` for the latest state.
    let moment: UInt64?
    let options: Restoration.Options
    /// Whether to run only the preliminary checks, and change nothing.
    var isDryRun = false
    /// Prints a progress message, for example during a long wait.
    let report: @Sendable (String) -> Void

    /// Restores the clusters. The failure of one cluster is reported in its outcome, and does not stop the other
    /// restores.
    ///
    /// - Parameters:
    ///   - names: the clusters to restore; `nil` for all.
    ///   - nodes: the nodes on which to place members; `nil` for all active nodes.
    ///   - finished: called as each cluster finishes, with its outcome and the total number of clusters.
    /// - Returns: the outcomes, sorted by cluster name.
    /// - Throws: only before anything has been changed.
    func run(
        _ names: Set<ClusterName>?, on nodes: [NodeName]?, finished: @escaping @Sendable (Outcome, Int) -> Void
    ) async throws -> [Outcome] {
        let snapshots = Dictionary(grouping: try backups.snapshots(of: nil), by: \.cluster)
        let all =
            try names?.sorted() ?? (snapshots.keys + backups.namesWithoutSnapshot()).map(ClusterName.init).sorted()
        guard !all.isEmpty else { throw ArchiveError(.notFound, "there is no snapshot of any cluster") }
        let list = try await client.clusterList(timeout: Self.timeout)
        let nodes = if let nodes { nodes } else { try await activeNodes(in: list) }
        let (site, replaces) = (try await RestoreSite(client, nodes: nodes, in: list), options.replaces)
        let capabilities = replaces || isDryRun ? try await NodeCapabilities(client, nodes: nodes) : nil
        let hasOthers = site.hasOtherClusters(in: list) { cluster in
            let ids = snapshots[cluster.name.description, default: []].compactMap { ClusterID($0.clusterID) }
            return replaces && !ids.isEmpty && names?.contains(cluster.name) ?? true
                || ids.contains(where: cluster.id.isRestored)
        }
        let fleet = Fleet(
            list: list, site: site, admission: RestoreAdmission(client, at: site, sparesOthers: hasOthers),
            capabilities: capabilities)
        let holders = Dictionary(
            grouping: list.clusters.filter { [.running, .stopped].contains(list.presence(of: $0.id)) }, by: \.name)
        return try await inParallel(all, atOnce: Self.atOnce) { name in
            var outcome = Outcome(cluster: name.description, result: .failed)
            do {
                let present = holders[name, default: []].map {
                    RestoreChoice.Holder(id: $0.id, hasLeader: $0.leader != nil)
                }
                let archived = try await clusters(of: snapshots[name.description] ?? [], named: name, site)
                let choice = RestoreChoice(
                    name, archived: archived, holders: present, moment: moment.map { Int64(clamping: $0) },
                    replaces: replaces, isNamed: names != nil)
                try await carryOut(choice, for: name, archived, fleet, &outcome)
            } catch {
                // Drop the advice in a `RestoreFailure`, which applies to single restores. With `--all`, repeating the
                // command resumes the restore.
                let cause = (error as? RestoreFailure)?.cause ?? error
                let advice =
                    cause is ArchiveError ? ". `\(command: "restore --from \(name)")` can restore an earlier state" : ""
                (outcome.result, outcome.note) = (.failed, "\(cause)\(advice)")
            }
            finished(outcome, all.count)
            return outcome
        }
    }

    /// Returns the nodes that can host restored members. Throws if any node is unreachable, because that node may host
    /// clusters that need no restore, or may return after clusters were restored without it.
    private func activeNodes(in list: FlotillaClient.ClusterList) async throws -> [NodeName] {
        guard list.silent.isEmpty else {
            let silent = list.silent.map { $0.name?.description ?? $0.address.description }.joined(separator: ", ")
            throw FlotillaError(
                .unreachable,
                """
                nothing was restored: no response from \(silent). Start all nodes, or name those to use with --members
                """)
        }
        let roster = try await client.roster(timeout: Self.timeout)
        let active = list.nodes.filter { roster.currentDisk(of: $0)?.mark ?? .active == .active }.sorted()
        guard !active.isEmpty else { throw FlotillaError(.refused, "nothing was restored: all nodes are leaving") }
        return active
    }

    /// Describes the archived clusters that have one name. If several of them appear undeleted, asks the nodes which
    /// were deleted: the backup misses the deletion of a mistaken restore if the archiver was stopped at the time, or
    /// if the copies were downloaded earlier.
    private func clusters(
        of snapshots: [ArchivedSnapshot], named name: ClusterName, _ site: RestoreSite
    ) async throws -> [RestoreChoice.Archived] {
        var clusters = try backups.clusters(of: snapshots)
        let undeleted = clusters.indices.filter { clusters[$0].deletedAt == nil }
        guard undeleted.count > 1 else { return clusters }
        for index in undeleted {
            clusters[index].isDeletedOnNodes = try await site.knowsDeletion(of: clusters[index].id, named: name, client)
        }
        return clusters
    }

    private func carryOut(
        _ choice: RestoreChoice, for name: ClusterName, _ archived: [RestoreChoice.Archived], _ fleet: Fleet,
        _ outcome: inout Outcome
    ) async throws {
        let (list, site) = (fleet.list, fleet.site)
        switch choice {
        case .leaveOut(let reason): (outcome.result, outcome.note) = (.leftOut, reason)
        case .fail(let reason): outcome.note = reason
        case .blocked(let id, let advice):
            _ = try await verify(name, id)
            outcome.note = advice
        case .restore(let id): try await restore(name, from: id, among: archived, fleet, isTaken: false, &outcome)
        case .replace(let id): try await restore(name, from: id, among: archived, fleet, isTaken: true, &outcome)
        case .finish(let id, _) where isDryRun:
            (outcome.archivedID, outcome.result) = (id.description, .restoredEarlier)
        case .finish(let id, let holder):
            outcome.archivedID = id.description
            try checkLeader(of: name, list.servers[holder] ?? [], site)
            try await finish(name, from: id, as: holder, site, &outcome)
            if holder.restorePoint == .chosenSingly {
                outcome.add(note: "it was restored individually, and keeps the restore point that was chosen then")
            }
            outcome.result = .restoredEarlier
        }
    }

    // MARK: One cluster

    private func verify(
        _ name: ClusterName, _ id: ClusterID
    ) async throws -> (source: ArchivedSource, verified: VerifiedSource, old: ClusterConfiguration) {
        let plan = try RestorePlan(
            backups, snapshot: nil, of: name.description, identity: id.description,
            to: moment.map(RestoreTarget.time) ?? .latest)
        let source = ArchivedSource(database: backups, plan: plan)
        let verified = try await VerifiedSource(source)
        guard let old = verified.configuration, old.wantedVoters > 0 else {
            throw ArchiveError(.notFound, "\(source.label) names no voters; restore it with --from and --members")
        }
        return (source, verified, old)
    }

    /// Verifies the backup of one cluster, restores the cluster, and adds its members.
    ///
    /// - Parameter isTaken: whether an existing cluster may have the name, and must then be deleted.
    private func restore(
        _ name: ClusterName, from id: ClusterID, among archived: [RestoreChoice.Archived], _ fleet: Fleet,
        isTaken: Bool, _ outcome: inout Outcome
    ) async throws {
        outcome.archivedID = id.description
        let (source, verified, old) = try await verify(name, id)
        let (site, nodes) = (fleet.site, fleet.site.voters(of: name, as: old))
        let placement = RestorePlacement(
            nodes: nodes, size: old.isManaged ? old.wantedVoters : nodes.count, isManaged: old.isManaged)
        let setting = Restoration.Setting(
            site: site, admission: fleet.admission, verified: verified, placement: placement,
            replacement: isTaken ? try await Replacement(client, of: name, in: fleet.list, isAllowed: true) : nil,
            capabilities: fleet.capabilities)
        let latest = RestorePoint.latest(through: archived.first { $0.id == id }?.lastIndex ?? 0)
        let restoration = Restoration(
            client: client, source: source, name: name, options: options,
            point: moment.map { RestorePoint(Int64(clamping: $0)) } ?? latest, reportsSteps: false, report: report)
        guard !isDryRun else {
            try await restoration.dryRun(in: setting)
            (outcome.result, outcome.members, outcome.note) = (
                .checked, nodes.map(\.description).sorted(), verified.needs.estimate
            )
            return
        }
        let restored = try await restoration.run(in: setting)
        (outcome.index, outcome.time) = (
            restored.end.index.rawValue, TimestampFormat.text(Int64(clamping: restored.end.time))
        )
        describe(restored.voters, as: old, &outcome)
        if let original = archived.first(where: { id.isRestored(from: $0.id) && $0.deletedAt == nil }),
            !id.restorePoint.satisfies(nil, ofBackupThrough: original.lastIndex)
        {
            outcome.add(note: "this backup continues an earlier restore, which may lack writes of \(original.origin)")
        }
        outcome.result = .restored
    }

    // MARK: Resuming an interrupted restore

    /// Throws if the cluster has no leader and one of its voters is on a node that this restore does not use, so that
    /// the restore does not wait for an election.
    private func checkLeader(of name: ClusterName, _ servers: [ServerSummary], _ site: RestoreSite) throws {
        guard !servers.contains(where: { $0.state == .leading }),
            let absent = servers.flatMap(\.configuration.voters).first(where: { !site.has($0.id.node) })
        else { return }
        let commands = servers.map { "`\(command: "flotilla server delete \($0.id)")`" }.joined(separator: ", ")
        throw FlotillaError(
            .noLeader,
            """
            it was restored before, and has no leader without \(absent.id.node). Start that node. If it has failed \
            permanently, run \(commands), and restore again
            """)
    }

    private func finish(
        _ name: ClusterName, from id: ClusterID, as holder: ClusterID, _ site: RestoreSite, _ outcome: inout Outcome
    ) async throws {
        let cluster = client.anyCluster(name)
        let found = try await cluster.location(waiting: true, timeout: Self.timeout).cluster
        guard found == holder else { throw FlotillaError(.clusterExists, "another cluster has this name (\(found))") }
        let configuration = try await cluster.members(timeout: Self.timeout).configuration
        let voters = configuration.voters.map(\.id.node)
        outcome.members = voters.map(\.description).sorted()
        // Healing adds the missing members of a managed cluster.
        guard !configuration.isManaged || configuration.members.contains(where: \.isPromotable) else { return }
        let old: ClusterConfiguration
        do { old = try await verify(name, id).old } catch let error as ArchiveError {
            // The cluster is already restored, so an unusable backup only prevents the check of the cluster's size and
            // is not a failure. An operator may have restored this cluster individually, to a point before the
            // corruption in the backup.
            outcome.note = "its size can't be checked: \(error)"
            return
        }
        var present = voters
        for member in configuration.members where !member.isVoter && member.role != .nonVoter {
            if site.has(member.id.node) {
                present.append(member.id.node)
            } else {
                try await cluster.removeMember(member.id, timeout: Self.timeout)
            }
        }
        let nodes = site.voters(of: name, as: old, present: present)
        let members = RestoredMembers(client: client, name: name, cluster: holder, step: { _ in }, report: report)
        let size = old.isManaged && site.storesIntent ? max(old.wantedVoters, nodes.count) : nil
        describe(try await members.complete(on: nodes, managedSize: size), as: old, &outcome)
    }

    /// Notes how a restored cluster with voters on `nodes` differs from the original.
    private func describe(_ nodes: [NodeName], as old: ClusterConfiguration, _ outcome: inout Outcome) {
        let nonVoters = old.members.count { $0.role == .nonVoter }
        outcome.members = nodes.map(\.description).sorted()
        if nodes.count < old.wantedVoters {
            outcome.add(note: "it should have \(old.wantedVoters) voters, but there are too few nodes")
        }
        if nonVoters > 0 { outcome.add(note: "its members without a vote (\(nonVoters)) are left out") }
    }
}
