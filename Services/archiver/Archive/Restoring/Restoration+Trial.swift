import FlotillaClient
import FlotillaFleet
import FlotillaMachines
import FlotillaWire

/// Tries a restore under a temporary name before `--replace` deletes anything. Only a node can tell whether its state
/// machine accepts the backup, and how much memory the state needs.
extension Restoration {
    /// Restores the first member under a temporary name, deletes it, and reserves its real size on all nodes. Without
    /// a trial, reserves the estimated size.
    ///
    /// - Throws: an error that says that nothing was deleted. The existing cluster is then still running.
    func tryRestore(before replacement: Replacement, in setting: Setting) async throws {
        do {
            let size = try await measure(before: replacement, in: setting) ?? setting.verified.needs.size
            try await setting.admission.reserve(
                size, for: name, on: nodes, freed: setting.site.memberSizes[name] ?? [:])
        } catch let failure as RestoreFailure {
            throw RestoreFailure(cause: failure.cause, advice: "\(name) was not deleted. \(failure.advice)")
        } catch let error as FlotillaError {
            throw FlotillaError(error.code, "nothing was deleted: \(error.message)")
        }
    }

    /// Deletes the member that an interrupted trial has left.
    func deleteTrial(before replacement: Replacement) async throws {
        let trialName = try ClusterName(trialRestoreOf: name)
        for left in replacement.list.servers.values.joined() where left.name == trialName && left.awaitsRestore {
            try await Replacement.delete(unfinished: left, client: client, report: report)
        }
    }

    /// Returns the size of a restored member, or `nil` if the first node has no disk space for the trial.
    private func measure(before replacement: Replacement, in setting: Setting) async throws -> MemberSize? {
        let trialName = try ClusterName(trialRestoreOf: name)
        func attempt(exemptMemory: Int) async throws -> Result<MemberSize, RestoreFailure> {
            var generator = SystemRandomNumberGenerator()
            let first = try firstMember(
                named: trialName, of: .random(using: &generator), in: setting,
                exemptSize: MemberSize(memoryBytes: exemptMemory, diskBytes: 0), isQuiet: true)
            do { return .success(try await first.tryOut()) } catch let failure as RestoreFailure {
                return .failure(failure)
            }
        }
        step("trying the restore as \(trialName)@\(nodes[0]), before \(name) is deleted")
        let old = replacement.members.first { $0.node == nodes[0] }
        let estimate = try await setting.admission.refusal(
            of: setting.verified.needs.size, on: [nodes[0]], isBeside: true)
        var result: Result<MemberSize, RestoreFailure> =
            if let estimate { .failure(RestoreFailure(cause: estimate, advice: "")) } else {
                try await attempt(exemptMemory: 0)
            }
        if result.shortage == .memory {
            let freed = setting.site.memberSizes[name]?[nodes[0]]?.memoryBytes ?? 0
            result = try await whileStopped(old) {
                try await attempt(exemptMemory: setting.admission.sparesOthers ? freed : .max)
            }
        }
        guard result.shortage == .disk, old != nil else { return try result.get() }
        report("warning: node \(nodes[0]) has no disk space to try the restore before \(name) is deleted")
        return nil
    }

    /// Runs `body` while a member of the existing cluster is stopped, which frees the member's memory.
    private func whileStopped<Value>(_ member: ServerSummary?, _ body: () async throws -> Value) async throws -> Value {
        guard let member, member.state != .stopped else { return try await body() }
        report(
            "stopping \(member.id) to free its memory. If this command is interrupted, run "
                + "`\(command: "flotilla server start \(member.id)")`"
        )
        let result: Result<Value, any Error>
        do {
            try await client.stopServer(member.id, timeout: .seconds(60))
            result = .success(try await body())
        } catch { result = .failure(error) }
        try await Retrying(report: report).run("\(member.id) to start again") {
            do { try await client.startServer(member.id, timeout: .seconds(60)) } catch let error as FlotillaError
                where error.code == .alreadyStarted
            {
                // An earlier attempt has started the member, or its node has restarted.
            }
            _ = try await client.cluster(name, of: Counter.self).location(waiting: true, timeout: .seconds(60))
        }
        return try result.get()
    }
}

extension Result<MemberSize, RestoreFailure> {
    /// The resource for whose lack a trial has failed, if any.
    fileprivate var shortage: Eligibility.Resource? {
        guard case .failure(let failure) = self, let error = failure.cause as? FlotillaError else { return nil }
        return Eligibility.Shortfall.resource(of: error)
    }
}

extension ClusterName {
    private static let trialPrefix = "trial-restore-"

    /// Creates the temporary name for the trial of a replacement. The name is the same in every run, so that a run can
    /// delete what an interrupted run has left.
    init(trialRestoreOf name: ClusterName) throws {
        try self.init(Self.trialPrefix + String(Placement.rank(of: try NodeName("trial"), for: name), radix: 16))
    }

    var isOfTrialRestore: Bool { description.hasPrefix(Self.trialPrefix) }
}
