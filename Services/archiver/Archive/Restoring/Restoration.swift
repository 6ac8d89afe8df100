import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire

/// Creates a new cluster from a backup, beside any cluster that has its name.
///
/// All data is verified, and the nodes are checked, before any data is sent. `StagedMember` then uploads the data to one
/// node. That node deletes the old cluster and starts the other members, even if this program has exited by then.
struct Restoration {
    /// The operator's choices that apply to every kind of restore.
    struct Options: Sendable {
        /// Whether a tree's revision is advanced beyond any revision of the original cluster, which discards the tree's
        /// history. If it is `nil`, this happens unless the new cluster is a copy under an unused name.
        var raisesRevision: Bool?
        /// Whether a cluster that already has the name may be deleted.
        var replaces = false
        /// Whether that cluster is deleted before the upload, so that both need not fit.
        var deletesFirst = false
        /// Whether a copy of an application's state machine under another name is unfrozen at once.
        var isLive = false
    }

    /// What is known before anything is changed.
    struct Setting {
        let site: RestoreSite
        let admission: RestoreAdmission
        let verified: VerifiedSource
        let placement: RestorePlacement
        /// The cluster that has the name and must be deleted, if there is one.
        let replacement: Replacement?
        /// The nodes' state machines. Needed only for a replacement or a dry run.
        let capabilities: NodeCapabilities?

        /// Whether the nodes' capacity is checked in advance. For a tiny cluster that deletes nothing, asking the nodes would
        /// cost more than the restore, and each node still checks its own member.
        var checksCapacity: Bool { replacement != nil || verified.needs.sizeWithLog.diskBytes > 16 << 10 }
    }

    struct Outcome {
        /// The index and timestamp of the last entry that was restored from the original cluster.
        let end: (index: LogIndex, time: UInt64)
        /// The nodes that host the new cluster's voters, or the frozen copy.
        let voters: [NodeName]
    }

    /// How long to wait for a node to free the memory and disk space of a deleted cluster.
    private static let freeingTime = Duration.seconds(120)

    let client: FlotillaClient
    let source: any RestoreSource
    let name: ClusterName
    var options = Options()
    var point = RestorePoint.chosenSingly
    /// Whether to report every step. If `false`, only long waits and warnings are reported.
    var reportsSteps = true
    let report: (String) -> Void

    /// Whether the new cluster only answers queries. Its timers and handlers would act on the outside world a second time.
    var isFrozen: Bool {
        !options.isLive && source.name != name.description
            && MachineRegistry.shipped.versions(of: source.machine) == nil
    }

    private func step(_ text: String) { if reportsSteps { report(text) } }

    /// Restores the cluster, and pins it to `nodes` unless that list is empty.
    ///
    /// - Throws: `ArchiveError` or `FlotillaError` before anything is created. After that, `RestoreFailure`, which says
    ///   what remains on the nodes.
    func run(on nodes: [NodeName]) async throws -> Outcome {
        try await run(in: try await examine(nodes, isDryRun: false))
    }

    /// Runs the checks that need no upload, and changes nothing.
    func dryRun(on nodes: [NodeName]) async throws -> Setting {
        let setting = try await examine(nodes, isDryRun: true)
        try await dryRun(in: setting)
        return setting
    }

    private func examine(_ nodes: [NodeName], isDryRun: Bool) async throws -> Setting {
        let list = try await client.clusterList(timeout: .seconds(10))
        let site = try await RestoreSite(client, nodes: nodes.isEmpty ? nil : nodes, in: list)
        step("verifying \(source.label)")
        let verified = try await VerifiedSource(source)
        let replacement = try await Replacement(client, of: name, in: list, isAllowed: options.replaces)
        guard replacement == nil || !isFrozen else {
            throw FlotillaError(
                .refused,
                "nothing was deleted: a copy of \(source.name) would be frozen, and could not take the place of \(name). Add --live"
            )
        }
        let placement =
            if !nodes.isEmpty {
                RestorePlacement(nodes: nodes, size: nodes.count, isManaged: false)
            } else if let replacement {
                site.placement(of: name, replacing: replacement.configuration)
            } else {
                site.placement(of: name, size: verified.configuration?.wantedVoters)
            }
        let admission = RestoreAdmission(
            client, at: site, sparesOthers: site.hasOtherClusters(in: list) { $0.name == name })
        return Setting(
            site: site, admission: admission, verified: verified, placement: placement, replacement: replacement,
            capabilities: replacement != nil || isDryRun
                ? try await NodeCapabilities(client, nodes: placement.nodes) : nil)
    }

    // MARK: Preliminary checks

    /// Checks the estimated size as if the earlier dry runs with the same `admission` had been real.
    func dryRun(in setting: Setting) async throws {
        let (needs, nodes) = (setting.verified.needs, setting.placement.nodes)
        _ = try await stagingNode(in: setting)
        let doubt = try await setting.admission.refusal(of: needs.sizeWithLog, on: nodes, freed: freed(in: setting))
        try await setting.admission.reserve(needs.size, for: name, on: nodes, freed: freed(in: setting), waits: false)
        if let doubt { report("warning: \(name) may not fit. If its whole log adds to its state, \(doubt.message)") }
    }

    /// The capacity that the deletion of the old cluster frees on each node.
    private func freed(in setting: Setting) -> [NodeName: MemberSize] {
        setting.replacement == nil ? [:] : setting.site.memberSizes[name] ?? [:]
    }

    /// Checks the nodes with the estimated size, and returns the node that receives the data.
    private func stagingNode(in setting: Setting) async throws -> NodeName {
        let (needs, nodes, admission) = (setting.verified.needs, setting.placement.nodes, setting.admission)
        try setting.capabilities?.check(needs, on: nodes)
        let able = try setting.site.nodesThatStage(among: nodes)
        let isReplacing = setting.replacement != nil
        // After `--delete-first`, a backup that does not fit would leave the name without a cluster.
        let size =
            needs.size + MemberSize(memoryBytes: 0, diskBytes: isReplacing && options.deletesFirst ? needs.logBytes : 0)
        if setting.checksCapacity, isReplacing || admission.sparesOthers,
            let refusal = try await admission.refusal(of: size, on: nodes, freed: freed(in: setting))
        {
            throw FlotillaError(.refused, "nothing was \(isReplacing ? "deleted" : "restored"): \(refusal.message)")
        }
        guard isReplacing else { return able[0] }
        var reason = ""
        for size in [needs.sizeWithLog, size] {
            for node in able {
                let freed = options.deletesFirst ? freed(in: setting)[node] ?? .zero : nil
                guard let refusal = try await admission.refusal(toStage: size, on: node, after: freed) else {
                    return node
                }
                reason = refusal.message
            }
        }
        throw FlotillaError(
            .refused, "nothing was deleted: \(reason)" + (options.deletesFirst ? "" : ". \(Self.adviceIfBothDontFit)"))
    }

    private static let adviceIfBothDontFit =
        "The backup must fit beside the running cluster on one node. Free some space, or add --delete-first"

    private var alreadyDeleted: String {
        "The previous cluster \(name) was already deleted; see `restore --discarded`. "
    }

    // MARK: Restoring

    func run(in setting: Setting) async throws -> Outcome {
        defer { setting.admission.release(name) }
        let node = try await stagingNode(in: setting)
        let isBeside = setting.replacement != nil && !options.deletesFirst
        let member = StagedMember(
            client: client, source: source, verified: setting.verified, name: name,
            cluster: ClusterID(restoredFrom: source.identity, to: point), node: try setting.site.node(named: node),
            raisesRevision: options.raisesRevision ?? (source.name == name.description || setting.replacement != nil),
            step: step, report: report)
        let log = try await stage(member, in: setting, isBeside: isBeside)
        let end = (index: log.lastOfOld, time: log.last.time)
        let members = try setting.site.configuration(of: setting.placement, with: member.member)
        do {
            try await decide(
                RestoreDecision(lastIndex: log.last.index, members: members, isFrozen: isFrozen), on: member,
                replacing: isBeside ? setting.replacement : nil)
        } catch let failure as RestoreFailure where setting.replacement != nil && !isBeside {
            throw RestoreFailure(cause: failure.cause, advice: alreadyDeleted + failure.advice)
        }
        guard !isFrozen else { return Outcome(end: end, voters: [node]) }
        let restored = RestoredMembers(
            client: client, name: name, cluster: member.cluster, replaced: setting.replacement?.cluster,
            firstLeader: (member.place, log.last.index), step: step,
            report: report)
        let size = setting.placement.isManaged && setting.site.storesIntent ? setting.placement.size : nil
        return Outcome(end: end, voters: try await restored.complete(on: setting.placement.nodes, managedSize: size))
    }

    /// Uploads the backup, and reserves its real size on the other nodes.
    private func stage(_ member: StagedMember, in setting: Setting, isBeside: Bool) async throws -> LogRewriter {
        let (admission, node) = (setting.admission, member.node.name)
        var outcome = setting.replacement == nil ? "" : "\(name) was not deleted. "
        do {
            try await member.create(mayUseReserve: !admission.sparesOthers && !isBeside)
            if let replacement = setting.replacement, !isBeside {
                try await decide(RestoreDecision(lastIndex: .zero, members: nil), on: member, replacing: replacement)
                outcome = alreadyDeleted
            }
            let waits = !isBeside && (setting.replacement != nil || !admission.sparesOthers)
            if waits, setting.checksCapacity {
                try await awaitingCapacity {
                    if let refusal = try await admission.refusal(
                        toStage: setting.verified.needs.size, on: node, after: .zero)
                    {
                        throw refusal
                    }
                }
            }
            let log = try await member.upload()
            guard !isFrozen, setting.checksCapacity else { return log }
            let size = try await member.size()
            try await awaitingCapacity(waits) {
                let others = setting.placement.nodes.filter { $0 != node }
                try await admission.reserve(size, for: name, on: others, freed: isBeside ? freed(in: setting) : [:])
            }
            return log
        } catch let failure as RestoreFailure {
            throw failure
        } catch {
            if isBeside, (error as? FlotillaError)?.code == .noRoom { outcome += "\(Self.adviceIfBothDontFit). " }
            throw RestoreFailure(cause: error, advice: outcome + (await member.discard()))
        }
    }

    /// Repeats `body` while a node lacks capacity, which it may still be freeing.
    private func awaitingCapacity(_ waits: Bool = true, _ body: () async throws -> Void) async throws {
        let giveUp = ContinuousClock.now + (waits ? Self.freeingTime : .zero)
        while true {
            do { return try await body() } catch let error as FlotillaError where error.code == .noRoom && .now < giveUp
            {
                report("waiting, because \(error.message)")
                // Nodes do not notify clients of free capacity, so the restore polls.
                try await Task.sleep(for: .seconds(1))
            }
        }
    }

    /// Lets the node carry out a decision. Decides again if the old cluster was kept because its leader has changed.
    private func decide(_ decision: RestoreDecision, on member: StagedMember, replacing old: Replacement?) async throws
    {
        var decision = decision
        for attempt in 1...5 {
            do {
                decision.replaced = try await old?.prepareDeletion()
                if let pause = decision.replaced?.pauseMilliseconds, pause > 0 {
                    report(
                        "replacing \(name) now. It grants no lock for \((pause + 999) / 1_000) seconds, until the old leases have run out"
                    )
                }
                try await member.decide(decision)
                if let deleted = decision.replaced {
                    report("deleted \(name) (\(deleted.cluster)) in order to replace it")
                }
                return
            } catch let error as FlotillaError where error.code == .noLeader && decision.replaced != nil && attempt < 5
            {
                decision.replaced = nil
            } catch let error as FlotillaError {
                throw RestoreFailure(cause: error, advice: await member.discard())
            }
        }
    }
}
