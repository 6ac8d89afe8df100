import FlotillaClient
import FlotillaWire

/// Creates a new cluster from an archive or from the files of a deleted member.
///
/// All data is verified, and the nodes are checked, before any data is sent. Then `FirstMember` creates the member on
/// the first node. The members on the other nodes are added with ordinary membership changes.
struct Restoration {
    let client: FlotillaClient
    let source: any RestoreSource
    let name: ClusterName
    let nodes: [NodeName]
    /// Whether a tree's revision is advanced beyond any revision of the original cluster (`--raise`), which discards
    /// the tree's history.
    var raisesRevision = false
    /// Whether `run` deletes a cluster that already has the name.
    var replaces = false
    /// The size of a managed cluster, or `nil` to pin the cluster to `nodes`.
    var managedSize: Int?
    var point = RestorePoint.chosenSingly
    /// Whether to report every step. If `false`, only long waits and warnings are reported.
    var reportsSteps = true
    let report: (String) -> Void

    private var members: RestoredMembers {
        RestoredMembers(client: client, name: name, step: step, report: report)
    }

    func step(_ text: String) { if reportsSteps { report(text) } }

    /// The index and timestamp of the last entry that was restored from the original cluster.
    typealias End = (index: LogIndex, time: UInt64)
    /// The last restored entry, and the nodes that host the new cluster's voters.
    typealias Outcome = (end: End, voters: [NodeName])

    /// What is known before anything is changed.
    struct Setting {
        let site: RestoreSite
        let admission: RestoreAdmission
        let verified: VerifiedSource
        /// The cluster that has the name and must be deleted, if there is one.
        let replacement: Replacement?
        /// The nodes' state machines. Needed only for a replacement or a dry run.
        let capabilities: NodeCapabilities?
    }

    /// Restores the cluster.
    ///
    /// - Throws: `ArchiveError` or `FlotillaError` before anything is created. After that, `RestoreFailure`, which says
    ///   what remains on the nodes.
    func run() async throws -> Outcome {
        let end = try await startFirstMember(in: try await examine(isDryRun: false))
        guard managedSize == nil else { return (end, try await members.awaitHealing(to: nodes.count)) }
        return (end, try await members.add(on: nodes))
    }

    /// Runs the checks that need no upload, and changes nothing.
    func dryRun() async throws -> VerifiedSource {
        let setting = try await examine(isDryRun: true)
        try await dryRun(in: setting)
        return setting.verified
    }

    private func examine(isDryRun: Bool) async throws -> Setting {
        let site = try await RestoreSite(client, nodes: nodes, leaders: [nodes[0]], raisesRevision: raisesRevision)
        step("verifying \(source.label)")
        let verified = try await VerifiedSource(source)
        let list = try await client.clusterList(timeout: .seconds(10))
        let replacement = Replacement(client: client, name: name, list: list, report: report)
        let isTaken = !replacement.holders.isEmpty
        guard replaces || !isTaken else {
            throw FlotillaError(
                .clusterExists, "there is a cluster named \(name). Choose another name, or delete it with --replace")
        }
        let admission = RestoreAdmission(
            client, at: site, sparesOthers: site.hasOtherClusters(in: list) { $0.name == name })
        return Setting(
            site: site, admission: admission, verified: verified, replacement: isTaken ? replacement : nil,
            capabilities: isTaken || isDryRun ? try await NodeCapabilities(client, nodes: nodes) : nil)
    }

    // MARK: Preliminary checks

    /// Checks the estimated size as if the earlier dry runs with the same `admission` had been real.
    func dryRun(in setting: Setting) async throws {
        let (needs, freed) = (setting.verified.needs, setting.site.memberSizes[name] ?? [:])
        try setting.capabilities?.check(needs, on: nodes)
        try await setting.replacement?.check()
        let most = needs.size + MemberSize(memoryBytes: needs.logBytes, diskBytes: needs.logBytes)
        let doubt = try await setting.admission.refusal(of: most, on: nodes, freed: freed)
        try await setting.admission.reserve(needs.size, for: name, on: nodes, freed: freed, waits: false)
        if let doubt { report("warning: \(name) may not fit. If its whole log adds to its state, \(doubt.message)") }
    }

    private func checkEstimates(in setting: Setting) async throws {
        let (needs, freed) = (setting.verified.needs, setting.site.memberSizes[name] ?? [:])
        if let replacement = setting.replacement {
            try setting.capabilities?.check(needs, on: nodes)
            try await replacement.check()
        }
        guard let refusal = try await setting.admission.refusal(of: needs.size, on: nodes, freed: freed) else { return }
        guard setting.admission.sparesOthers || setting.replacement != nil else {
            // No other cluster can be affected, and the nodes may still free the space of deleted clusters.
            return report("warning: \(name) may not fit: \(refusal.message)")
        }
        let outcome = setting.replacement == nil ? "nothing was restored" : "nothing was deleted"
        throw FlotillaError(.refused, "\(outcome): \(refusal.message)")
    }

    // MARK: The first member

    /// Checks the nodes, frees the name, creates the cluster's first member, and waits until the member is the leader.
    /// The caller must release the cluster's reservation in `setting.admission` when all members are added.
    func startFirstMember(in setting: Setting) async throws -> End {
        if let replacement = setting.replacement { try await deleteTrial(before: replacement) }
        for member in setting.replacement?.members ?? [] where member.state == .stopped && nodes.contains(member.node) {
            report(
                "warning: \(member.id) is stopped, so its memory does not count as free. If the restore does not fit, "
                    + "run `\(command: "flotilla server start \(member.id)")`, and repeat the restore")
        }
        try await checkEstimates(in: setting)
        let isReplacing = setting.replacement.map { $0.unfinished == nil } ?? false
        if isReplacing, let replacement = setting.replacement { try await tryRestore(before: replacement, in: setting) }
        try await setting.replacement?.freeName()
        // After a deletion, no further check may refuse the backup.
        let first = try firstMember(
            named: name, of: ClusterID(restoredFrom: source.identity, to: point), in: setting,
            exemptSize: setting.admission.sparesOthers && !isReplacing ? .zero : nil)
        do {
            return try await first.start(
                as: setting.site.hasFloors
                    ? Intent(voters: managedSize ?? nodes.count, isManaged: managedSize != nil) : nil,
                nextSteps: members.advice(toAdd: managedSize == nil ? nodes.dropFirst() : [])
            ) { size in if !isReplacing { try await reserve(size, setting.admission) } }
        } catch let failure as RestoreFailure where isReplacing {
            throw RestoreFailure(
                cause: failure.cause,
                advice: "\(failure.advice) The previous cluster \(name) was already deleted; see `restore --discarded`."
            )
        }
    }

    func firstMember(
        named name: ClusterName, of cluster: ClusterID, in setting: Setting, exemptSize: MemberSize?,
        isQuiet: Bool = false
    ) throws -> FirstMember {
        FirstMember(
            client: client, source: source, verified: setting.verified, name: name, cluster: cluster,
            node: try setting.site.node(named: nodes[0]), raisesRevision: raisesRevision, exemptSize: exemptSize,
            step: isQuiet ? { _ in } : step, report: report)
    }

    /// Reserves capacity for the members on the other nodes. Waits for capacity if no other cluster can be affected.
    private func reserve(_ size: MemberSize, _ admission: RestoreAdmission) async throws {
        let giveUp = ContinuousClock.now + (admission.sparesOthers ? .zero : RestoredMembers.freeingTime)
        while true {
            do {
                return try await Retrying(report: report).run("the free capacity of the nodes") {
                    try await admission.reserve(size, for: name, on: Array(nodes.dropFirst()))
                }
            } catch let error as FlotillaError where error.code == .noRoom && .now < giveUp {
                report("waiting, because \(error.message)")
                // Nodes do not notify clients of free capacity, so the restore polls.
                try await Task.sleep(for: .seconds(2))
            }
        }
    }
}
