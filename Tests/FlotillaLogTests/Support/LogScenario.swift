import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaLog

/// A test suite with its own `LogStore`. Unless a helper is given a member, it acts on the host's first member.
protocol LogScenario {
    var store: LogStore<FakeHost> { get }
}

/// Creates a store with one empty member. Ten entries are enough to trigger a flush, and up to three entries are
/// appended to the WAL again instead of being flushed.
func makeStore(extraLogFiles: Int = 0) -> LogStore<FakeHost> {
    let settings = LogSettings(
        flushBytes: 1_000, logFilesBehind: 2, extraLogFiles: extraLogFiles, serversPerExtraLogFile: 1, carryBytes: 300,
        carriedBytesPerFile: 500, snapshotBytes: 64_000, reclaimInterval: .seconds(150), logTailBytes: 2_000,
        memoryTailBytes: 2_000, incomingSnapshots: 1, minorCompactions: 3)
    let host = FakeHost()
    host.addServer()
    return LogStore(host: host, settings: settings)
}

extension FakeHost {
    /// Adds a member whose log keeps the last two entries that a snapshot covers.
    @discardableResult
    func addServer(files: ServerFiles? = nil) -> FakeServer {
        let policy = StoragePolicy(
            snapshotBytes: 64_000, snapshotInterval: 1_000, checkpointInterval: 1_000, logTail: 2, segmentLimits: nil)
        let uid = ServerUID(high: 0, low: UInt64(servers.count + quarantined.count + 1))
        let server = FakeServer(
            ServerLog(uid: uid, cluster: cluster, table: MemoryTable(), files: files, policy: policy))
        servers.append(server)
        return server
    }
}

extension LogScenario {
    var host: FakeHost { store.host }
    var server: FakeServer { host.servers[0] }
    var log: ServerLog { server.log }
    var jobs: [String] { host.jobs.map(\.work.summary) }

    func advance(seconds: Int) { host.now = host.now + .seconds(seconds) }

    // MARK: Jobs

    /// Requires that the job described by `summary` is running, and completes it successfully.
    func finish(
        _ summary: String, with value: StorageOutcome.Value? = nil, at location: SourceLocation = #_sourceLocation
    ) throws {
        let job = try removeJob(summary, at: location)
        store.jobEnded(job.token, of: job.server, .success(value ?? job.usualResult))
    }

    /// Requires that the job described by `summary` is running, and fails it with `error`.
    func fail(_ summary: String, with error: StorageError, at location: SourceLocation = #_sourceLocation) throws {
        let job = try removeJob(summary, at: location)
        store.jobEnded(job.token, of: job.server, .failure(error))
    }

    private func removeJob(_ summary: String, at location: SourceLocation) throws -> FakeHost.Job {
        host.jobs.remove(at: try #require(jobs.firstIndex(of: summary), "running: \(jobs)", sourceLocation: location))
    }

    /// Finishes all jobs, and discards the recorded actions.
    func settle() throws {
        for _ in 0..<1_000 {
            guard let job = host.jobs.first else { break }
            try finish(job.work.summary)
        }
        try #require(jobs == [])
        for journal in [host.records, host.messages, host.steps, host.events] { _ = journal.drain() }
    }

    func retryJobs(after seconds: Int) {
        advance(seconds: seconds)
        store.retryFailedJobs(of: host.servers)
    }

    var compactionOrder: CompactionOrder? {
        for case .compact(let order) in host.jobs.map(\.work) { return order }
        return nil
    }

    // MARK: Entries

    /// Appends ten entries, and starts to flush all entries.
    func startFlush(committing: Bool = true) {
        server.append(10, committing: committing)
        store.flush(server, through: server.last)
    }

    /// Appends and flushes ten entries. A member's first segment has the number 1.
    func writeSegment(committing: Bool = true) throws {
        startFlush(committing: committing)
        try settle()
    }

    func truncate(from index: LogIndex) {
        log.table.truncate(from: index)
        server.terms.truncate(from: index)
        server.durable = min(server.durable, server.last)
        store.truncate(server, from: index)
    }

    /// Closes a WAL file that contains all entries that the members have in memory.
    func closeWALFile(_ sequence: UInt64) {
        let shares = host.servers.map {
            WALFileContents.Share(server: $0.uid, last: $0.last, bytes: $0.log.table.byteCount)
        }
        store.logFilesClosed([WALFileContents(sequence: sequence, shares: shares.sorted { $0.server < $1.server })])
    }

    // MARK: Snapshots

    func startSnapshot(_ kind: SnapshotKind = .snapshot) {
        let order = SnapshotOrder(
            metadata: snapshotMetadata(server.applied), kind: kind, salt: 0, sessions: { [] }, pieces: { nil },
            live: { LiveIndexes() })
        store.writeSnapshot(order, of: server)
    }

    /// Appends `count` entries, writes a snapshot at the applied index, and makes it the current snapshot (`floor`).
    @discardableResult
    func takeSnapshot(appending count: Int = 0, live: Int = 0) throws -> SnapshotFile {
        if count > 0 { server.append(count) }
        let file = snapshotFile(server.applied, of: server.uid, live: live)
        startSnapshot()
        try finish("write snapshot \(file.index)", with: .snapshot(file))
        return try #require(store.raiseFloor(of: server, to: file.index))
    }

    /// Installs the received snapshot. As in Raft, a log that contains the snapshot's last entry is kept.
    func installSnapshot() throws {
        let file = try #require(log.snapshots.newestSnapshot)
        store.install(file, for: server) {
            server.committed = max(server.committed, file.index)
            server.applied = server.committed
            guard server.last < file.index else { return server.terms.compact(through: file.index) }
            server.terms = LogTerms(baseIndex: file.index, baseTerm: file.term)
            server.durable = file.index
            log.table.reset(after: file.index)
            store.reset(server, after: file.index)
        }
        store.startWaitingJobs(of: server)
    }

    // MARK: Stopping

    /// Replaces the member's object with a new object, as a node does when the member stops or starts.
    func replaceServer(isStarting: Bool) {
        let old = server
        store.close(old, because: stopError)
        old.isDeleted = true
        let new = FakeServer(ServerLog(succeeding: old.log, isStarting: isStarting))
        (new.terms, new.durable, new.committed, new.applied) = (old.terms, old.durable, old.committed, old.applied)
        new.isStopped = !isStarting
        host.servers[0] = new
    }

    /// Quarantines the member, and returns whether a final flush of its entries has started.
    func quarantine() -> Bool {
        let isFlushing = store.startFinalFlush(of: server, because: stopError)
        server.isDeleted = true
        host.quarantined.append(LostServer(uid: host.servers.removeFirst().uid, creation: nil, corruption: nil))
        store.releaseLogFiles()
        return isFlushing
    }
}
