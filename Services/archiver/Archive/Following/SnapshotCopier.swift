import FlotillaClient
import FlotillaWire
import Foundation
import Logging
import ServiceLifecycle

/// Runs the operator's copy command to upload new backups to off-site storage.
///
/// A snapshot is copied as soon as it is archived. While a cluster's next snapshot is postponed, its new log entries
/// are copied once per interval. After the archiver starts, the newest snapshot of each running cluster is copied
/// again, because the command may have changed.
actor SnapshotCopier: Service {
    /// How often to check for copies that are due without a signal, such as snapshots that another archiver has added.
    private static let lookAround = Duration.seconds(5)
    private static let pauseMax = Duration.seconds(60)

    private let database: ArchiveDatabase
    private let path: String
    private let command: ShellCommand
    private let logInterval: Duration?
    private let counters: ArchiverCounters
    private let newSnapshots: Signal
    private let logger: Logger
    /// The number of the last snapshot that this process has copied, by cluster ID.
    private var copied: [String: Int64] = [:]
    /// The time since which each cluster's pending copy has been due, by cluster ID.
    private var waiting: [String: Date] = [:]
    /// The time of each cluster's last failed copy attempt, by cluster ID. A successful copy removes the entry.
    private var failed: [String: Date] = [:]

    /// Creates the service.
    ///
    /// - Parameters:
    ///   - command: the shell command to run for each copy.
    ///   - path: the path of the archive file.
    ///   - logInterval: the maximum time before archived log entries are copied; `nil` to make no log copies.
    ///   - newSnapshots: signalled when a snapshot has been archived.
    init(
        _ command: String, of database: ArchiveDatabase, at path: String, logInterval: Duration? = nil,
        counters: ArchiverCounters, newSnapshots: Signal, logger: Logger
    ) {
        self.command = ShellCommand(text: command)
        self.database = database
        self.path = path
        self.logInterval = logInterval
        self.counters = counters
        self.newSnapshots = newSnapshots
        self.logger = logger
    }

    /// Makes off-site copies until graceful shutdown or cancellation.
    func run() async throws {
        try await cancelWhenGracefulShutdown {
            do { try await self.work() } catch is CancellationError {}
        }
    }

    private func work() async throws {
        var pause = Self.lookAround
        while true {
            await newSnapshots.wait(atMost: pause)
            try Task.checkCancellation()
            do {
                try await copyNewest()
                pause = Self.lookAround
            } catch let error as CancellationError {
                throw error
            } catch {
                try Task.checkCancellation()
                counters.noteFailure(error)
                logger.warning("a copy could not be taken away: \(error)")
                pause = min(pause * 2, Self.pauseMax)
            }
        }
    }

    /// Makes the copies that are due, one for each cluster.
    ///
    /// - Throws: at the first failure. The next call tries the other clusters first.
    func copyNewest(now: Date = .now) async throws {
        // If another archiver has locked the staging directory, that archiver makes the copies. This archiver takes
        // over when the lock is released.
        guard let directory = try CopyDirectory(beside: path) else { return setWaiting([:]) }
        let running = Set(counters.now.clusters.filter { !$0.view.sources.isEmpty }.map(\.id.description))
        let due = try await database.reading { try $0.copyStates() }.compactMap {
            need(of: $0, isRunning: running.contains($0.clusterID), at: now)
        }
        setWaiting(Dictionary(due.map { ($0.cluster, waiting[$0.cluster] ?? $0.since) }) { first, _ in first })
        for need in due.sorted(by: { failed[$0.cluster] ?? .distantPast < failed[$1.cluster] ?? .distantPast }) {
            try Task.checkCancellation()
            failed[need.cluster] = .now
            defer { try? directory.clear() }
            try await copy(need, to: directory.makePlace())
            failed[need.cluster] = nil
        }
    }

    /// An off-site copy that is due for one cluster.
    private struct Need {
        var cluster: String
        var since: Date
        var isOfLog = false
    }

    private func need(of state: ArchiveDatabase.CopyState, isRunning: Bool, at now: Date) -> Need? {
        func date(_ milliseconds: Int64) -> Date { Date(timeIntervalSince1970: Double(milliseconds) / 1_000) }
        let own = copied[state.clusterID]
        let lacksSnapshot = state.newest != own && (state.newest != state.copied || isRunning && own == nil)
        if lacksSnapshot || state.isDeletionCopied == false {
            return Need(cluster: state.clusterID, since: state.uncopiedAt.map(date) ?? now)
        }
        // Make the log copy due after 90% of the interval, to allow for the delays before entries are archived and
        // before this check runs.
        guard let logInterval, let due = state.uncopiedLogAt.map({ date($0) + logInterval / .seconds(1) * 0.9 }),
            due <= now
        else { return nil }
        return Need(cluster: state.clusterID, since: due, isOfLog: true)
    }

    private func setWaiting(_ clusters: [String: Date]) {
        waiting = clusters
        counters.update { $0.copyWaitsSince = clusters.values.min() }
    }

    /// Writes a copy to `file`, runs the copy command to upload the file, and records the success.
    private func copy(_ need: Need, to file: String) async throws {
        let copy = try await makeCopy(need, to: file)
        let status = try await command.run(with: [
            "FLOTILLA_COPY_FILE": file, "FLOTILLA_COPY_NAME": copy.name,
            "FLOTILLA_COPY_CLUSTER": copy.snapshot.cluster + copy.suffix,
            "FLOTILLA_COPY_CLUSTER_ID": need.cluster + copy.suffix,
        ])
        guard status == 0 else { throw CopyError(name: copy.name, status: status) }
        if copy.kind != .log { copied[need.cluster] = copy.snapshot.number }
        setWaiting(waiting.filter { $0.key != need.cluster })
        counters.update { $0.copies += 1 }
        logger.info("a copy was taken away", metadata: ["name": "\(copy.name)"])
        try await database.writing { try $0.note(copy) }
    }

    private func makeCopy(_ need: Need, to file: String) async throws -> ArchiveCopy {
        // Open a read-only view of the archive, so that pruning can't remove data while the data is being copied.
        let source = try await database.reading { try $0.frozen() }
        let copy = try await source.reading { try $0.nextCopy(of: need.cluster, isOfLog: need.isOfLog) }
        try await copy.write(to: file, from: source)
        return copy
    }
}

/// The copy command has failed.
struct CopyError: Error, CustomStringConvertible {
    let name: String
    let status: Int32
    var description: String { "the copy command has ended with status \(status) for \(name)" }
}
