import Flotilla
import TestSupport
import Testing

/// Long-running tests of the whole system under injected faults. `Tests/README.md` lists the checks and the environment
/// variables.
@Suite(.realProcesses, .requiresOptimisedBuild, .requiresLinux) @MainActor struct SoakTests {
    /// In a run of at least `longRun` seconds, each kind of command must succeed at least `leastSuccesses` times.
    private static let longRun = 1_800
    private static let leastSuccesses = 20

    @Test func `two operators change a fleet under faults, and every reported result is true`() async throws {
        try await SoakStage.with("fleet") { stage in
            let fleet = try await SoakFleet(on: stage)
            let inspector = SoakInspector(of: fleet)
            let (first, second) = (SoakOperator("operator A", of: fleet), SoakOperator("operator B", of: fleet))
            let faults = SoakFaults(on: stage) { try await fleet.replaceByStranger($0, for: $1) }
            stage.startClock()
            let actors: [SoakStage.Work] = [
                { try await faults.run() }, { try await first.run() }, { try await second.run() },
            ]
            try await stage.run(actors, checking: inspector.checks)
            try await stage.run([{ try await fleet.checkHealed() }], checking: inspector.checks)
            try await fleet.checkDisks()
            guard SoakStage.seconds >= Self.longRun else { return }
            for kind in SoakOperator.Kind.allCases {
                #expect(stage.journal.successes(of: kind.rawValue) >= Self.leastSuccesses, "\(kind.rawValue)")
            }
        }
    }

    @Test func `health and can-stop agree with what clients experience`() async throws {
        try await SoakStage.with("health") { stage in
            let health = try await SoakHealth(on: stage)
            stage.startClock()
            try await stage.run([{ try await health.run() }], checking: [{}])
            guard SoakStage.seconds >= Self.longRun else { return }
            for kind in SoakHealth.Fault.allCases.map({ "fault \($0)" }) + ["approved stop", "refused stop"] {
                #expect(stage.journal.successes(of: kind) >= Self.leastSuccesses, "\(kind)")
            }
        }
    }

    @Test func `programs with embedded nodes share their clusters under faults`() async throws {
        try await SoakStage.with("embedded") { stage in
            let hosts = try await SoakHosts(on: stage)
            let faults = SoakFaults(on: stage) { node, _ in try await hosts.replaceDisk(of: node) }
            stage.startClock()
            try await stage.run([{ try await faults.run() }], checking: [{ try await hosts.check() }])
            try await hosts.checkHealed()
            guard SoakStage.seconds >= Self.longRun else { return }
            #expect(stage.journal.successes(of: "new tenant") >= Self.leastSuccesses)
        }
    }

    @Test func `under faults, backups stay recent, have no gaps and restore acknowledged writes`() async throws {
        try await SoakStage.with("backups") { stage in
            let backups = try await SoakBackups(on: stage)
            // Drop only the node's outgoing messages to its peers. The node still receives their messages, and the
            // archiver can still reach it.
            let faults = SoakFaults(on: stage) { node, duration in
                stage.journal.note("fault: \(node.name) is not heard")
                stage.network.cut(node.ports.relay, .outgoing)
                try await Task.sleep(for: duration)
                stage.network.reconnect(node.ports.relay)
            }
            defer { print(backups.usage.table.map { "backups: \($0)" }.joined(separator: "\n")) }
            stage.startClock()
            try await stage.run(
                [{ try await faults.run() }, { try await backups.restoreAtRandom() }]
                    + backups.stores.flatMap(\.writers),
                checking: [{ try await backups.checkAges() }, { try backups.usage.sampleIfDue() }])
            try await backups.checkEnd()
            let (log, snapshot, copy) = backups.oldest
            print(
                "backups: the highest ages were \(Int(log)) s (log), \(Int(snapshot)) s (snapshot), \(Int(copy)) s (copy)"
            )
            guard SoakStage.seconds >= Self.longRun else { return }
            for kind in ["restore of a moment", "restore of all", "restore of a copy"] {
                #expect(stage.journal.successes(of: kind) >= Self.leastSuccesses, "\(kind)")
            }
        }
    }

    @Test func `under faults, a tree's transactions, watches and leases keep their guarantees`() async throws {
        try await SoakStage.with("tree") { stage in
            let tree = try await SoakTree(on: stage)
            let client = try stage.makeClient(preferring: 0)
            let faults = SoakFaults(on: stage) { node, _ in
                // Ignore errors, because a failed leadership transfer changes nothing.
                try? await client.tree("tree").transferLeadership(to: NodeName(node.name))
            }
            stage.startClock()
            let work: SoakStage.Work = {
                try await stage.run([{ try await faults.run() }] + tree.writers)
                try await tree.checkEnd()
            }
            // The empty check makes the stage periodically look for exited nodes and for failures in the journal.
            try await stage.run([work], checking: tree.readers + [{}])
            #expect(stage.journal.successes(of: "transfer") >= 50 && stage.journal.successes(of: "lease") > 0)
        }
    }

    @Test func `a lock has one holder at a time, and no job is processed twice without a failure`() async throws {
        try await SoakStage.with("leases") { stage in
            let applications = try await SoakApplications(on: stage)
            let faults = SoakLeaseFaults(of: applications)
            stage.startClock()
            try await stage.run(
                [{ try await faults.run() }],
                checking: [{ try applications.check() }, { try await applications.enqueueJobs() }])
            try await applications.finish()
            let rounds = SoakStage.seconds >= Self.longRun ? Self.leastSuccesses : 1
            for kind in SoakLeaseFaults.Kind.allCases {
                #expect(stage.journal.successes(of: "fault \(kind)") >= rounds, "\(kind)")
            }
            #expect(stage.journal.successes(of: "grant") >= 50 * rounds)
            #expect(stage.journal.successes(of: "settle") >= 50 * rounds)
        }
    }
}
