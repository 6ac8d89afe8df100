import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaWire

/// Restores all living clusters of an archive under their names, several at once.
///
/// It keeps no record of its own. A second run sees on the nodes what the first has done, and does the rest.
struct FleetRestoration: Sendable {
    /// How many clusters are restored at a time. Each holds a few MiB.
    private static let atOnce = 16
    private static let patience = Duration.seconds(60)

    /// What has become of a name.
    struct Outcome: Encodable, Sendable {
        enum Result: String, Encodable, CaseIterable {
            case restored
            case restoredEarlier = "restored earlier"
            case leftOut = "left out"
            case failed
        }

        var cluster: String
        var result: Result
        /// The identity of the archived cluster.
        var archivedID: String?
        /// The last entry of that cluster that was restored, and the leader's clock in it.
        var index: UInt64?
        var time: String?
        var members: [String]?
        /// Why it was not restored, or what it lacks.
        var note: String?

        fileprivate mutating func add(note text: String) { note = note.map { "\($0); \(text)" } ?? text }
    }

    /// The fleet before the first cluster is restored.
    private struct Fleet {
        let list: FlotillaClient.ClusterList
        let site: RestoreSite
        /// Empty without `--replace`.
        let capabilities: NodeCapabilities
    }

    let client: FlotillaClient
    let backups: any Backups
    /// The moment to restore, in nanoseconds since 1970; `nil` for the latest state.
    let moment: UInt64?
    let raisesRevision: Bool
    /// Whether clusters that prevent a restore are deleted.
    let replaces: Bool
    /// Reports long waits.
    let report: @Sendable (String) -> Void

    /// - Parameters:
    ///   - names: the clusters to restore; `nil` for all.
    ///   - nodes: the nodes that get members; `nil` for all of the fleet.
    ///   - finished: gets each outcome at once, and the number of all.
    /// - Returns: the outcomes, in order of the names.
    /// - Throws: only before anything is changed.
    func run(
        _ names: Set<ClusterName>?, on nodes: [NodeName]?, finished: @escaping @Sendable (Outcome, Int) -> Void
    ) async throws -> [Outcome] {
        let snapshots = Dictionary(grouping: try backups.snapshots(of: nil), by: \.cluster)
        let all =
            try names?.sorted() ?? (snapshots.keys + backups.namesWithoutSnapshot()).map(ClusterName.init).sorted()
        guard !all.isEmpty else { throw ArchiveError(.notFound, "there is no snapshot of any cluster") }
        let list = try await client.clusterList(timeout: Self.patience)
        let nodes = if let nodes { nodes } else { try await activeNodes(in: list) }
        let site = try await RestoreSite(client, nodes: nodes, leaders: nodes, raisesRevision: raisesRevision)
        let capabilities = replaces ? try await NodeCapabilities(client, nodes: nodes) : NodeCapabilities(nodes: [:])
        let fleet = Fleet(list: list, site: site, capabilities: capabilities)
        let holders = Dictionary(
            grouping: list.clusters.filter { [.running, .stopped].contains(list.presence(of: $0.id)) }, by: \.name)
        return try await inParallel(all, atOnce: Self.atOnce) { name in
            var outcome = Outcome(cluster: name.description, result: .failed)
            do {
                let present = holders[name, default: []].map { RestoreChoice.Holder($0, in: list) }
                let archived = try await clusters(of: snapshots[name.description] ?? [], named: name, site)
                let choice = RestoreChoice(
                    name, archived: archived, holders: present, moment: moment.map { Int64(clamping: $0) },
                    replaces: replaces, isNamed: names != nil)
                try await carryOut(choice, for: name, archived, fleet, &outcome)
            } catch {
                // The advice of a failure is for single restores. Here the same command goes on.
                let cause = (error as? RestoreFailure)?.cause ?? error
                let advice = cause is ArchiveError ? ". `restore --from \(name)` can restore an earlier state" : ""
                (outcome.result, outcome.note) = (.failed, "\(cause)\(advice)")
            }
            finished(outcome, all.count)
            return outcome
        }
    }

    /// A silent node may have clusters that need no restore, or come back for those that lack its members.
    private func activeNodes(in list: FlotillaClient.ClusterList) async throws -> [NodeName] {
        guard list.silent.isEmpty else {
            let silent = list.silent.map { $0.name?.description ?? $0.address.description }.joined(separator: ", ")
            throw FlotillaError(
                .unreachable,
                """
                nothing was restored: no response from \(silent). Start all nodes, or name those to use with --members
                """)
        }
        let roster = try await client.roster(timeout: Self.patience)
        let active = list.nodes.filter { roster?.currentDisk(of: $0)?.mark ?? .active == .active }.sorted()
        guard !active.isEmpty else { throw FlotillaError(.refused, "nothing was restored: all nodes are leaving") }
        return active
    }

    /// The backup lacks the deletion of a wrong attempt if the archiver was stopped, or the copies were downloaded earlier.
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
        case .restore(let id, let remains):
            try await restore(name, from: id, among: archived, site, &outcome) { _, _ in
                guard let member = remains.flatMap({ list.servers[$0]?.first }) else { return }
                try await Replacement.delete(unfinished: member, client: client, report: report)
            }
        case .replace(let id):
            try await restore(name, from: id, among: archived, site, &outcome) { needs, nodes in
                try await Replacement(client: client, name: name, list: list, report: report)
                    .freeName(for: needs, on: nodes, fleet.capabilities)
            }
        case .finish(let id, let holder):
            outcome.archivedID = id.description
            try checkLeader(of: name, list.servers[holder] ?? [], site)
            try await finish(name, from: id, as: holder, site, &outcome)
            if raisesRevision { try await raiseIfMissed(name, from: id, &outcome) }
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

    /// - Parameter freeName: called after the backup has been verified.
    private func restore(
        _ name: ClusterName, from id: ClusterID, among archived: [RestoreChoice.Archived], _ site: RestoreSite,
        _ outcome: inout Outcome, freeName: (RestoreNeeds, [NodeName]) async throws -> Void
    ) async throws {
        outcome.archivedID = id.description
        let (source, verified, old) = try await verify(name, id)
        let nodes = site.voters(of: name, as: old)
        try await freeName(verified.needs, nodes)
        let latest = RestorePoint.latest(through: archived.first { $0.id == id }?.lastIndex ?? 0)
        let end = try await Restoration(
            client: client, source: source, name: name, nodes: nodes, raisesRevision: raisesRevision,
            point: moment.map { RestorePoint(Int64(clamping: $0)) } ?? latest, reportsSteps: false, report: report
        ).startFirstMember(of: verified, at: site)
        (outcome.index, outcome.time) = (end.index.rawValue, TimestampFormat.text(Int64(clamping: end.time)))
        try await complete(name, on: nodes, voters: 1, as: old, site, &outcome)
        if let original = archived.first(where: { id.isRestored(from: $0.id) && $0.deletedAt == nil }),
            !id.restorePoint.satisfies(nil, ofBackupThrough: original.lastIndex)
        {
            outcome.add(note: "this backup continues an earlier restore, which may lack writes of \(original.origin)")
        }
        outcome.result = .restored
    }

    // MARK: What an earlier run has left

    /// Fails at once if a cluster lacks its leader because of a node that is not used any more.
    private func checkLeader(of name: ClusterName, _ servers: [ServerSummary], _ site: RestoreSite) throws {
        guard !servers.contains(where: { $0.state == .leading }),
            let absent = servers.flatMap(\.configuration.voters).first(where: { !site.has($0.id.node) })
        else { return }
        let commands = servers.map { "`flotilla server delete \($0.id)`" }.joined(separator: ", ")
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
        let cluster = client.cluster(name, of: Counter.self)
        let found = try await cluster.location(waiting: true, timeout: Self.patience).cluster
        guard found == holder else { throw FlotillaError(.clusterExists, "another cluster has this name (\(found))") }
        let configuration = try await cluster.members(timeout: Self.patience).configuration
        let voters = configuration.voters.map(\.id.node)
        outcome.members = voters.map(\.description).sorted()
        // That is the last step of a restore, and the fleet does the rest.
        guard !configuration.isManaged else { return }
        let old: ClusterConfiguration
        do { old = try await verify(name, id).old } catch let error as ArchiveError {
            // An operator may have restored it by itself, up to the damage.
            outcome.note = "its size can't be checked: \(error)"
            return
        }
        var present = voters
        for member in configuration.members where !member.isVoter && member.role != .nonVoter {
            if site.has(member.id.node) {
                present.append(member.id.node)
            } else {
                try await cluster.removeMember(member.id, timeout: Self.patience)
            }
        }
        let nodes = site.voters(of: name, as: old, present: present)
        try await complete(name, on: nodes, voters: voters.count, as: old, site, &outcome)
    }

    /// Raises the revision of a tree that was restored without `--raise`.
    private func raiseIfMissed(_ name: ClusterName, from id: ClusterID, _ outcome: inout Outcome) async throws {
        guard let last = try backups.snapshots(ofOne: name.description, identity: id.description).last,
            last.machine == Tree.registryName
        else { return }
        let tree = client.cluster(name, of: Tree.self)
        // A raised revision is the time of its restore, in microseconds.
        guard try await tree.query(.revision, timeout: Self.patience).revision < last.time / 1_000 else { return }
        let raised = try await tree.process(.raiseRevision(Int64(clamping: Restoration.floor)), timeout: Self.patience)
        if case .refused(let refusal) = raised.reply.outcome { throw FlotillaError(refusal) }
        outcome.add(note: "its revision is raised now")
    }

    // MARK: Members

    /// Gives a cluster that leads its other voters, and has the fleet manage it if the old one was managed.
    ///
    /// - Parameter voters: how many of the nodes, from the first on, have a voter already.
    private func complete(
        _ name: ClusterName, on nodes: [NodeName], voters: Int, as old: ClusterConfiguration, _ site: RestoreSite,
        _ outcome: inout Outcome
    ) async throws {
        let added = try await RestoredMembers(client: client, name: name, step: { _ in }, report: report).add(
            on: nodes, after: voters)
        if old.isManaged, site.hasFloors {
            let cluster = client.cluster(name, of: Counter.self)
            try await Retrying(report: report).run("the size of \(name) to be stored") {
                try await cluster.resize(to: max(old.wantedVoters, nodes.count), timeout: Self.patience)
            }
        }
        let nonVoters = old.members.count { $0.role == .nonVoter }
        let lacks = [
            nodes.count < old.wantedVoters
                ? "it should have \(old.wantedVoters) voters, but there are too few nodes" : nil,
            nonVoters > 0 ? "its members without a vote (\(nonVoters)) are left out" : nil,
        ].compactMap { $0 }
        outcome.members = added.map(\.description).sorted()
        outcome.note = lacks.isEmpty ? nil : lacks.joined(separator: "; ")
    }
}

extension RestoreChoice.Holder {
    fileprivate init(_ cluster: ClusterPage.Cluster, in list: FlotillaClient.ClusterList) {
        let members = list.servers[cluster.id] ?? []
        self.init(
            id: cluster.id, hasLeader: cluster.leader != nil,
            isUnfinished: members.count == 1 && members[0].awaitsRestore)
    }
}
