import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import Foundation

/// The fixture of the backup soak test: three nodes and an archiver, with checks of the backups' age and contents.
@MainActor final class SoakBackups {
    /// The seconds between snapshots, and the number of snapshots to keep. Together they give a restore window of one
    /// minute.
    private static let interval = 15
    private static let keep = 5
    /// How many seconds older than its guaranteed age a backup may be. The allowance covers consecutive faults and a
    /// busy test host.
    private static let allowance: TimeInterval = 60
    private static let loads = [
        SoakStore.Load(name: "small", keys: 400, sizes: 20...500, writers: 8),
        SoakStore.Load(name: "large", keys: 24, sizes: 16_384...262_144, writers: 1),
    ]

    let stores: [SoakStore]
    let usage: SoakUsage
    /// The highest observed ages of the archived log, the archived snapshot and the off-site copy, in seconds.
    private(set) var oldest: (log: TimeInterval, snapshot: TimeInterval, copy: TimeInterval) = (0, 0, 0)

    private let stage: SoakStage
    private let commands: SoakCommandLine
    private let archiver: ProgramProcess
    private let metricsPort: UInt16
    private var random: SeededRandom
    private var restores = 0
    /// When all clusters had their first snapshot.
    private var archivedSince = Date.distantFuture

    private var database: String { SoakFleet.database(on: stage) }

    /// Starts the nodes, the clusters and the archiver, and waits for the first backups.
    init(on stage: SoakStage) async throws {
        self.stage = stage
        random = stage.makeRandom()
        commands = SoakCommandLine(stage: stage, user: "backups")
        let ports = try await stage.allocatePorts(3)
        for (position, own) in ports.enumerated() {
            let name = "n\(position + 1)"
            let peers = ports.indices.filter { $0 != position }.flatMap {
                ["--peer", "n\($0 + 1)=\(ports[$0].address)"]
            }
            // Use the default storage settings, but allow long disk stalls so that a busy test host does not make a
            // node exit.
            stage.nodes.append(
                try SoakNode(name, ports: own, program: "flotilla-node", in: stage.directory, journal: stage.journal) {
                    ["--name", name, "--listen", "\(own.listen)", "--advertise", "\(own.address)", "--data-dir", $0]
                        + ["--keep-discarded-days", "0", "--disk-hang-limit-seconds", "300"] + peers
                })
        }
        try await stage.run(stage.nodes.map { node in { try await node.start() } })
        let client = try stage.makeClient(preferring: 0)
        let stores = Self.loads.map { SoakStore($0, client: client, on: stage) }
        self.stores = stores
        usage = SoakUsage(of: stage.nodes) { stores.reduce(0) { $0 + $1.liveBytes } }
        metricsPort = try FreePorts.find(1)[0]
        let copy = "'\(stage.directory.path(percentEncoded: false))'/\"$FLOTILLA_COPY_CLUSTER\""
        archiver = try stage.startProgram(
            "flotilla-archiver",
            [
                "run", "--endpoints", commands.endpoints, "--database", SoakFleet.database(on: stage), "--clusters",
                stores.map(\.name).joined(separator: ","), "--interval", "\(Self.interval)", "--keep", "\(Self.keep)",
                "--listen", "127.0.0.1:\(metricsPort)", "--copy-command",
                "cp \"$FLOTILLA_COPY_FILE\" \(copy).part && mv \(copy).part \(copy).copy",
            ])
        try await startClusters()
    }

    private func startClusters() async throws {
        for node in stage.nodes {
            try await stage.journal.wait(until: "\(node.name) meets all nodes", about: node.name) {
                await node.overviewIfUp()?.peers.count(where: \.isUp) == 2
            }
        }
        for store in stores {
            let started = try await commands.noted(
                "flotilla", ["cluster", "start", store.name, "--members", "n1,n2,n3"],
                options: ["--endpoints", commands.endpoints, "--timeout", "120"])
            guard started.succeeded else { throw SoakFailure("\(started)", about: store.name) }
        }
        try await stage.journal.wait(until: "each cluster has a copy", about: "archive") {
            stores.allSatisfy { FileManager.default.fileExists(atPath: copy(of: $0)) }
        }
        archivedSince = .now
    }

    /// Returns the path at which the copy command saves the store's newest copy.
    private func copy(of store: SoakStore) -> String {
        stage.directory.appending(path: "\(store.name).copy").path(percentEncoded: false)
    }

    private func list(_ database: String) async throws -> [SoakViews.Snapshot] {
        try await commands.execute(
            "flotilla-archiver", ["list", "--output", "json"], options: ["--database", database], killedAfter: nil
        ).json([SoakViews.Snapshot].self)
    }

    // MARK: Ages and gaps

    /// Checks that the archive and the copies are recent enough, that the age metrics don't understate their age, and
    /// that the archived log has no gap.
    func checkAges() async throws {
        guard archiver.isRunning else { throw SoakFailure("the archiver has ended", about: "archive") }
        let now = Date.now
        // Read the metrics before the archive. The archive can only get newer in between, so the reported ages must be
        // upper bounds.
        let metrics = try await ArchiverStage.metrics(at: metricsPort)
        let snapshots = try await list(database)
        guard metrics["log_gaps_total"] == 0 else {
            throw SoakFailure("the archive has a gap", about: "no log any more")
        }
        for store in stores {
            let own = snapshots.filter { $0.cluster == store.name }
            // Allow three more snapshots than `keep`: the snapshot before the restore window, the newest snapshot, and
            // a snapshot that is about to be pruned.
            guard own.count <= Self.keep + 3 else {
                throw SoakFailure("the archive has too many snapshots: \(own)", about: store.name)
            }
            let log = store.age(after: own.map(\.reachesIndex).max() ?? 0, at: now)
            let snapshot = store.age(after: own.map(\.index).max() ?? 0, at: now)
            let copy = store.age(after: try await list(copy(of: store)).first?.index ?? 0, at: now)
            try check("log", of: store, is: log, promised: 2, claimed: metrics["oldest_log_age_seconds"])
            let claimed = metrics["oldest_snapshot_age_seconds"]
            try check("snapshot", of: store, is: snapshot, promised: Self.interval, claimed: claimed)
            try check("copy", of: store, is: copy, promised: Self.interval, claimed: .infinity)
            oldest = (max(oldest.log, log), max(oldest.snapshot, snapshot), max(oldest.copy, copy))
        }
        stage.journal.count("check of ages")
        // Pause between checks, because each check starts four processes.
        try await Task.sleep(for: .seconds(2))
    }

    private func check(
        _ backup: String, of store: SoakStore, is age: TimeInterval, promised: Int, claimed: Double?
    ) throws {
        guard age > Double(promised) + Self.allowance || age > claimed ?? -1 else { return }
        throw SoakFailure(
            "the \(backup) of \(store.name) is \(age) s old; promised are \(promised) s, and the metric says "
                + "\(claimed.map { "\($0)" } ?? "nothing")", about: store.name)
    }

    // MARK: Restores

    /// Runs restores at random intervals until the test's time is up, alternating between a point in time, the latest
    /// state and the latest copy.
    func restoreAtRandom() async throws {
        while !stage.isTimeUp {
            try await Task.sleep(for: .milliseconds(Int.random(in: 1_000...8_000, using: &random)))
            let store = stores[Int.random(in: stores.indices, using: &random)]
            switch restores % 3 {
            case 0: try await restoreMoment(of: store)
            case 1: try await restoreNewest(of: store, from: database, promised: 2)
            default: try await restoreNewest(of: store, from: copy(of: store), promised: Self.interval)
            }
        }
    }

    /// Restores the store to a random point in time within the restore window, and checks the result.
    private func restoreMoment(of store: SoakStore) async throws {
        // Use only the newer half of the window, so that the chosen time is still covered when the restore begins.
        let back = Double.random(in: 0...Double(Self.interval * (Self.keep - 1) / 2), using: &random)
        let seconds = max(archivedSince + 1, .now - back).timeIntervalSince1970
        let moment = Date(timeIntervalSince1970: seconds.rounded(.down))
        let index = try await restore(store, from: database, ["--to-time", moment.text])
        if let index { try store.check(that: index, endsAt: moment) }
        stage.journal.count("restore of a moment", succeeded: index != nil)
    }

    private func restoreNewest(of store: SoakStore, from database: String, promised: Int) async throws {
        let began = Date.now
        let index = try await restore(store, from: database, ["--to-index", "latest"])
        if let index {
            try check(
                "restore", of: store, is: store.age(after: index, at: began), promised: promised, claimed: .infinity)
        }
        stage.journal.count(database == self.database ? "restore of all" : "restore of a copy", succeeded: index != nil)
    }

    /// Restores a cluster on one node, compares it with the acknowledged writes, and deletes it.
    ///
    /// - Returns: the last restored index; `nil` if a fault prevented the restore, or the requested time is not
    ///   archived yet.
    private func restore(_ store: SoakStore, from database: String, _ target: [String]) async throws -> UInt64? {
        restores += 1
        let name = "back\(1_000 + restores)"
        let node = stage.nodes[Int.random(in: stage.nodes.indices, using: &random)]
        // Protect the target node from faults during the restore. Faults continue on the other nodes.
        return try await node.hold {
            let outcome = try await commands.noted(
                "flotilla-archiver",
                ["restore", "--from", store.name, "--cluster", name, "--members", node.name] + target,
                options: ["--database", database, "--endpoints", "\(node.ports.address)", "--output", "json"])
            if outcome.didNothing || outcome.error.contains("the archive covers") { return nil }
            guard outcome.succeeded else { throw SoakFailure("\(outcome)", about: store.name) }
            let index = try outcome.json(SoakViews.Restored.self).index
            try await store.compare(with: name, through: index)
            try await stage.journal.wait(until: "\(name) is deleted", about: name) {
                let deleted = try await commands.flotilla("cluster", "delete", name)
                return deleted.succeeded || deleted.error.contains("unknown_cluster")
            }
            return index
        }
    }

    /// Checks, after the faults and the load have ended, that the archive catches up with all writes and passes
    /// verification.
    func checkEnd() async throws {
        let end = Date(timeIntervalSince1970: Date.now.timeIntervalSince1970.rounded(.up))
        for store in stores {
            try await stage.journal.wait(until: "the archive covers the end", about: store.name, every: .seconds(1)) {
                try await list(database).contains { $0.cluster == store.name && $0.coversUntil ?? "" >= end.text }
            }
            guard let index = try await restore(store, from: database, ["--to-time", end.text]) else {
                throw SoakFailure("\(store.name) can't be restored after the faults", about: store.name)
            }
            try store.check(that: index, endsAt: end)
        }
        let verified = try await commands.noted("flotilla-archiver", ["verify"], options: ["--database", database])
        guard verified.succeeded, !verified.output.contains("note") else {
            throw SoakFailure("\(verified)", about: "archive")
        }
    }
}
