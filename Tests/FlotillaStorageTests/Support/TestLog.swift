import FlotillaStorage
import FlotillaWire
import NIOCore

/// A `WriteAheadLog` on an in-memory file system. The test drives the log and runs its background jobs.
final class TestLog {
    static let directory = "/wal"

    let disk: MemoryFileSystem
    let settings: WALSettings
    private(set) var notices: [[DurableNotice]] = []
    private(set) var statuses: [WALStatus] = []
    private(set) var failures: [StorageError] = []
    private(set) var delays: [UInt64] = []
    /// If true, `settle` leaves the log's requests to prepare or delete files pending.
    var holdsFiles = false
    private(set) var log: WriteAheadLog
    private let completions: CompletionQueue
    private let files: AsyncFiles
    private let preparer: WALFilePreparer
    private let wishes: Wishes

    private final class Wishes {
        var files: [WantedFile] = []
        var removals: [[UInt64]] = []
        var isRetryDue = false
        weak var owner: TestLog?
    }

    static func settings(method: WALSyncMethod = .datasync, fileBytes: UInt64 = 64 << 10) -> WALSettings {
        var settings = WALSettings(directory: directory)
        settings.commandBytes = 1_000
        settings.fileBytes = fileBytes
        settings.maxTotalBytes = fileBytes * 64
        settings.batchBytes = 16 << 10
        settings.syncMethod = method
        settings.preparedFiles = 1
        return settings
    }

    /// Creates a log that continues from `start` on a copy of a disk. By default, creates a new log on an empty disk.
    init(
        on other: MemoryFileSystem? = nil, start: WALStart? = nil, settings: WALSettings = TestLog.settings(),
        mode: WALWriteMode = .dataSync
    ) async throws {
        let completions = CompletionQueue()
        self.completions = completions
        let source = other ?? MemoryFileSystem()
        // The log and the background jobs share the disk, so route completions by token. Tokens with the top bit set
        // belong to the background jobs.
        let router = Router(log: completions)
        let disk = MemoryFileSystem(copying: source) { router.route($0) }
        self.disk = disk
        self.settings = settings
        files = AsyncFiles { handler in
            router.jobs = handler
            return Tagged(disk: disk)
        }
        preparer = WALFilePreparer(settings: settings, mode: mode, nodeID: Sample.nodeID)
        let wishes = Wishes()
        self.wishes = wishes
        log = WriteAheadLog(
            settings: settings, mode: mode, start: start ?? WALStart(nodeID: Sample.nodeID), fileSystem: disk,
            handlers: WriteAheadLog.Handlers(
                durable: {
                    wishes.owner?.notices.append($0); wishes.owner?.statuses.append($1)
                },
                failure: { wishes.owner?.failures.append($0) },
                prepare: {
                    wishes.files.append($0); wishes.owner?.delays.append($1)
                },
                remove: {
                    wishes.removals.append($0); wishes.owner?.delays.append($1)
                },
                retry: {
                    wishes.isRetryDue = true; wishes.owner?.delays.append($0)
                }))
        wishes.owner = self
        try await files.durablyMakeDirectory(Self.directory)
        log.start()
        await settle()
    }

    /// The log's pending requests to delete files, as lists of sequence numbers.
    var removals: [[UInt64]] { wishes.removals }
    /// The log's pending requests to prepare files.
    var wanted: [WantedFile] { wishes.files }

    /// Completes all pending file operations and requests of the log. An operation that had failed for lack of space is
    /// retried once per call.
    func settle() async {
        if wishes.isRetryDue {
            wishes.isRetryDue = false
            log.retry()
        }
        while true {
            let arrived = completions.take()
            for completion in arrived { log.complete(completion) }
            if !arrived.isEmpty { continue }
            if holdsFiles { return }
            if !wishes.removals.isEmpty {
                if !(await remove(wishes.removals.removeFirst())) { return }
                continue
            }
            guard let file = wishes.files.first else { return }
            wishes.files.removeFirst()
            if !(await prepare(file)) { return }
        }
    }

    private func remove(_ sequences: [UInt64]) async -> Bool {
        do throws(FileSystemError) {
            try await WALFileRemover(directory: Self.directory).remove(sequences, files: files)
            log.filesRemoved(sequences.count)
            return true
        } catch {
            log.removalFailed(error)
            return false
        }
    }

    private func prepare(_ file: WantedFile) async -> Bool {
        do throws(FileSystemError) {
            log.fileReady(
                try await preparer.prepare(file, salt: 0x5a17 &+ file.sequence &* 0x9e37_79b9, files: files))
            return true
        } catch {
            log.preparationFailed(error)
            return false
        }
    }

    /// Appends records as one batch and waits until it is durable.
    func write(_ records: WALRecord...) async {
        log.append(records)
        await settle()
    }

    func seal() async {
        log.idle()
        await settle()
    }

    func path(_ sequence: UInt64) -> String { "\(Self.directory)/\(String(repeating: "0", count: 15))\(sequence).wal" }
}

/// Passes completions to the log or to the background jobs, according to their tokens.
final class Router: @unchecked Sendable {
    // The class can be `@unchecked Sendable`, because a test runs on one thread at a time, and `jobs` is set once
    // before any operation is submitted.
    static let jobBit: UInt64 = 1 << 63
    private let log: CompletionQueue
    var jobs: FileCompletionHandler?

    init(log: CompletionQueue) { self.log = log }

    func route(_ completion: FileCompletion) {
        guard completion.token & Self.jobBit != 0 else {
            log.add(completion)
            return
        }
        jobs?(
            FileCompletion(
                token: completion.token & ~Self.jobBit, result: completion.result,
                nanoseconds: completion.nanoseconds))
    }
}

/// A file system wrapper that sets `Router.jobBit` in each token, so that the completions are routed to the background
/// jobs.
final class Tagged: CachingFileSystem {
    private let disk: MemoryFileSystem
    init(disk: MemoryFileSystem) { self.disk = disk }
    func submit(_ operation: FileOperation, token: UInt64) { disk.submit(operation, token: token | Router.jobBit) }
    func evict(_ file: OpenFile, count: Int) { disk.evict(file, count: count) }
}

/// The parts of a recovered node that can be compared.
struct RecoveredValues: Equatable {
    struct Server: Equatable {
        var creation: ServerCreation
        var hardState: HardState
        var first: LogIndex
        var last: LogIndex
        var bytes: [UInt8]
        var runs: [UInt64]
        var configurations: [UInt64]
        var lastApplied: LogIndex
        var floor: LogIndex?
    }

    var servers: [Server]
    var peers: [KnownPeer]
    var tombstones: [Tombstone]

    init(_ node: RecoveredNode) {
        servers = node.servers.map { server in
            let table = server.table
            let slices =
                table.isEmpty ? [] : table.slices(from: table.firstIndex, through: table.lastIndex)
            return Server(
                creation: server.creation, hardState: server.hardState, first: table.firstIndex,
                last: table.lastIndex, bytes: slices.flatMap { Array($0.readableBytesView) },
                runs: server.termRuns.flatMap { [$0.first.rawValue, $0.term.rawValue] },
                configurations: server.configurations.map(\.index.rawValue), lastApplied: server.lastApplied,
                floor: server.snapshotFloor?.index)
        }
        peers = node.peers
        tombstones = node.tombstones
    }
}

/// Runs recovery on a copy of a disk. Also returns the copy, including the changes that recovery has made.
func recover(
    _ disk: MemoryFileSystem, settings: WALSettings = TestLog.settings(), bases: [ServerUID: RecoveredBase] = [:]
) async throws -> (node: RecoveredNode, values: RecoveredValues, disk: MemoryFileSystem) {
    let router = Router(log: CompletionQueue())
    let copy = MemoryFileSystem(copying: disk) { router.route($0) }
    let files = AsyncFiles { handler in
        router.jobs = handler
        return Tagged(disk: copy)
    }
    let node = try await Recovery.run(settings: settings, nodeID: Sample.nodeID, bases: bases, files: files)
    return (node, RecoveredValues(node), copy)
}
