import Flotilla
import TestSupport
import Testing

/// The whole product under faults for a long time. `Tests/README.md` lists the checks and the variables.
@Suite(.realProcesses, .requiresOptimisedBuild) @MainActor struct SoakTests {
    /// A run of so many seconds must see each kind of command succeed `leastSuccesses` times.
    private static let longRun = 1_800
    private static let leastSuccesses = 20

    @Test func `two operators change a fleet with faults, and every answer is true`() async throws {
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

    @Test func `backups are fresh and without gaps under faults, and restore what was acknowledged`() async throws {
        try await SoakStage.with("backups") { stage in
            let backups = try await SoakBackups(on: stage)
            // The node is alive, and reaches nobody. It still hears the others, and the archiver still reaches it.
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

    @Test func `a tree keeps its sums, its watches miss nothing, and no lease ends under its work`() async throws {
        try await SoakStage.with("tree") { stage in
            let tree = try await SoakTree(on: stage)
            let client = try stage.makeClient(preferring: 0)
            let faults = SoakFaults(on: stage) { node, _ in
                // A transfer may fail, and then nothing has changed.
                try? await client.tree("tree").transferLeadership(to: NodeName(node.name))
            }
            stage.startClock()
            let work: SoakStage.Work = {
                try await stage.run([{ try await faults.run() }] + tree.writers)
                try await tree.checkEnd()
            }
            // The empty check has the stage look at its nodes and its journal.
            try await stage.run([work], checking: tree.readers + [{}])
            #expect(stage.journal.successes(of: "transfer") >= 50 && stage.journal.successes(of: "lease") > 0)
        }
    }

    @Test func `a lock has one holder, and no job is done twice without a failure`() async throws {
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
