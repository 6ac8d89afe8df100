import FlotillaWire
import NIOCore
import Synchronization

/// Runs background jobs on the files of a node's members: flushes entries from memory to segments, compacts and repairs
/// segments, writes, restores, sends and receives snapshots, and deletes members.
///
/// The node's `Kernel` decides which jobs to run and when. It passes a `StorageJob` and receives a `StorageOutcome`,
/// with which it updates the member's `SegmentSet` and `SnapshotSet`. The write-ahead log's jobs don't use the worker
/// (`WALFilePreparer`, `WALFileRemover`).
///
/// A member must not have two jobs of the same kind at a time. Otherwise jobs may run concurrently. Jobs that receive
/// snapshots are an exception: they may be started at any time, because the worker runs them one at a time. A job runs
/// on the executor of the calling task, which must allow blocking.
package final class StorageWorker: Sendable {
    let servers: String
    let files: AsyncFiles
    let limits: SegmentLimits
    let reader: SegmentReader
    private let discards: DiscardedFiles
    private let dataDirectory: String
    /// The maximum size in bytes of a snapshot chunk that is sent to another node.
    let partBytes: Int
    /// The snapshots that are being received, by member.
    let incoming = Mutex<[ServerUID: IncomingSnapshot]>([:])
    /// Runs each member's jobs that use `incoming` one at a time. A repeated transfer of a snapshot uses the same file
    /// names, and a job of the previous transfer must not delete the new files.
    private let receiving = JobTurns()
    /// Caches the indexes of the entries that the most recently sent snapshots need, so that the indexes are not read
    /// again for each chunk.
    let outgoing = Mutex<[(file: SnapshotFile, live: LiveIndexes)]>([])
    /// The members whose directories exist durably.
    private let made = Mutex<Set<ServerUID>>([])

    /// Creates a worker for a node's data directory.
    ///
    /// - Parameter partBytes: the maximum size of the chunks in which snapshots are sent.
    package init(
        dataDirectory: String, limits: SegmentLimits = SegmentLimits(), partBytes: Int = 256 << 10,
        reading: SegmentReadLimits = SegmentReadLimits(), files: AsyncFiles
    ) {
        self.partBytes = partBytes
        servers = ServersDirectory(of: dataDirectory, files: files).path
        discards = DiscardedFiles(of: dataDirectory, files: files)
        self.dataDirectory = dataDirectory
        self.files = files
        self.limits = limits
        reader = SegmentReader(servers: servers, files: files, limits: reading)
    }

    package func run(_ job: StorageJob, code: any MachineCodeRunner = InlineMachineCode()) async -> StorageOutcome {
        let result: Result<StorageOutcome.Value, StorageError>
        do throws(StorageError) {
            result = .success(try await perform(job.work, of: job.server, job.limits ?? limits, code))
        } catch {
            result = .failure(error)
        }
        return StorageOutcome(number: job.number, server: job.server, result: result)
    }

    private func perform(
        _ work: StorageJob.Work, of uid: ServerUID, _ limits: SegmentLimits, _ code: any MachineCodeRunner
    ) async throws(StorageError) -> StorageOutcome.Value {
        switch work {
        case .flush(let order): return try await flush(order, of: uid, limits)
        case .read(let slices, let maxBytes): return .read(try await read(slices, maxBytes: maxBytes))
        case .lookUp(let wanted, let maxBytes, let least):
            return .lookedUp(try await lookUp(wanted, maxBytes: maxBytes, atLeast: least))
        case .snapshot(let order): return .snapshot(try await write(order, of: uid, code))
        case .sumUp(let state):
            let (checksum, bytes) = try await checksum(of: state, uid, code)
            return .summedUp(checksum, bytes: bytes)
        case .promote(let checkpoint): return .snapshot(try await checkpoint.durablyPromote(files))
        case .restore(let file, let handlePiece):
            let metadata = try await restore(file, handlePiece, code)
            return .restored(metadata.machineVersion, declared: metadata.declaredFields)
        case .keepSnapshot(let file, let order, let fields):
            let (path, version) = try await discards.keep(file, of: order, fields: fields)
            return .restored(version, copy: path)
        case .compact(let order): return .compacted(try await compact(order, of: uid, limits))
        case .examine(let order): return .examined(try await repair(order, of: uid).missing())
        case .repair(let order, let found): return .repaired(try await repair(order, of: uid).write(found))
        case .findGaps(let order): return .examined(try await gaps(order, of: uid, limits).missing())
        case .fillGaps(let order, let found): return .filled(try await gaps(order, of: uid, limits).write(found))
        case .removeSegments(let numbers):
            try await removeSegments(numbers, of: uid)
            return .done
        case .removeSnapshots(let obsolete):
            try await SnapshotSet.durablyRemove(obsolete, files: files)
            return .done
        case .verify(let file):
            try await SnapshotReader.with(file, files: files) { (reader) async throws(StorageError) in
                try await reader.verify()
            }
            return .done
        case .readChunk(let file, let segments, let position):
            return .part(try await readChunk(of: file, segments, at: position))
        case .writeChunk(let order):
            return try await receiving.run(of: uid) { () async throws(StorageError) in
                .progress(try await writeChunk(order, of: uid, limits))
            }
        case .commit(let name):
            return try await receiving.run(of: uid) { () async throws(StorageError) in
                try await commit(name, of: uid)
            }
        case .abandon:
            return try await receiving.run(of: uid) { () async throws(StorageError) in
                await abandon(uid)
                return .done
            }
        case .removeServer(let order):
            let fate = try await receiving.run(of: uid) { () async throws(StorageError) in
                try await remove(uid, keeping: order)
            }
            guard let order, let fate else { return .done }
            return .removed(order.creation.id, fate)
        case .tidyDiscards(let now, let days, let freeBytes):
            try await asStorageError { () async throws(FileSystemError) in
                try await discards.tidy(now: now, days: days, freeBytes: freeBytes)
            }
            return .done
        case .noteApprovals(let approvals): return try await save(approvals, .approvals)
        case .noteRoster(let roster): return try await save(roster, .roster)
        case .noteTreeNames(let names): return try await save(names, .treeNames)
        case .noteDistrusted(let members): return try await save(members, .distrusted)
        case .noteRestores(let decisions): return try await save(decisions, .restores)
        case .markDirectory(let level):
            try await NodeIdentity.raise(to: level, in: dataDirectory, files: files)
            return .done
        }
    }

    private func save<Contents>(
        _ contents: Contents, _ format: SettingsFile<Contents>.Format
    ) async throws(StorageError) -> StorageOutcome.Value {
        let file = SettingsFile(format, in: dataDirectory, files: files)
        try await asStorageError { () async throws(FileSystemError) in try await file.write(contents) }
        return .done
    }

    /// The segment files of a member. Creates its directory durably if necessary.
    func directory(of uid: ServerUID) async throws(StorageError) -> SegmentFiles {
        let path = SegmentFormat.directory(of: uid, in: servers)
        let (isMade, isFirst) = made.withLock { ($0.contains(uid), $0.isEmpty) }
        if !isMade {
            try await asStorageError { () async throws(FileSystemError) in
                // After the first member, skip the check whether the parent directory exists. The check lists that
                // directory, which is slow if there are many members.
                try await isFirst ? files.durablyMakeDirectory(path) : files.durablyMakeLastDirectory(of: path)
            }
            made.withLock { _ = $0.insert(uid) }
        }
        return SegmentFiles(directory: path, uid: uid, files: files)
    }

    // MARK: Entries

    private func flush(
        _ order: FlushOrder, of uid: ServerUID, _ limits: SegmentLimits
    ) async throws(StorageError) -> StorageOutcome.Value {
        let directory = try await directory(of: uid)
        var writer = SegmentWriter(directory, limits: limits)
        writer.isSeldomRead = order.isSeldomRead
        guard let snapshot = order.snapshot, !order.thinned.isEmpty else {
            return .flushed(try await writer.write(order.regions, from: order.number, salt: order.salt))
        }
        let live: LiveIndexes
        do throws(StorageError) { live = try await liveIndexes(in: snapshot) } catch {
            let all = try await writer.write(order.thinned + order.regions, from: order.number, salt: order.salt)
            return .flushed(all, unread: error)
        }
        let thinned = try await writer.write(order.thinned, neededBy: live, from: order.number, salt: order.salt)
        let next = (thinned.last?.number ?? order.number) + 1
        // Pass the numbers of the segments that were just written, so that a failure of this write deletes those
        // segments too. They are deleted from newest to oldest, and if one can't be deleted, the older segments are
        // kept.
        let rest = try await writer.write(
            order.regions, from: next, salt: order.salt, behind: thinned.map(\.number))
        return .flushed(thinned + rest)
    }

    func liveIndexes(in snapshot: SnapshotFile) async throws(StorageError) -> LiveIndexes {
        try await SnapshotReader.with(snapshot, files: files) { (reader) async throws(StorageError) in
            try await reader.liveIndexes()
        }
    }

    private func read(_ slices: [SegmentSlice], maxBytes: Int) async throws(StorageError) -> [MemoryTable.Region] {
        do throws(SegmentReadError) { return try await reader.entries(slices, maxBytes: maxBytes) } catch {
            throw StorageError(error)
        }
    }

    /// Reads individual entries until their total size reaches `maxBytes`, but always reads at least the first `least`
    /// entries.
    private func lookUp(
        _ wanted: [(index: LogIndex, segment: Segment?)], maxBytes: Int, atLeast least: Int
    ) async throws(StorageError) -> [ByteBuffer?] {
        var entries: [ByteBuffer?] = []
        var bytes = 0
        var isBelowLimit: Bool { bytes < maxBytes || entries.count < least }
        while entries.count < wanted.count, isBelowLimit {
            guard let segment = wanted[entries.count].segment else {
                entries.append(nil)
                continue
            }
            let run = wanted[entries.count...].prefix(SegmentReader.runEntriesMax)
                .prefix { $0.segment?.number == segment.number }.map(\.index)
            do throws(SegmentReadError) {
                let found = try await reader.entries(at: run, in: segment)
                if found.isEmpty { entries.append(nil) }
                for entry in found where isBelowLimit {
                    entries.append(entry)
                    bytes += entry.readableBytes
                }
            } catch {
                guard case .removed = error else { throw StorageError(error) }
                entries.append(nil)
            }
        }
        return entries
    }

    // MARK: Snapshots

    private func write(
        _ order: SnapshotOrder, of uid: ServerUID, _ code: any MachineCodeRunner
    ) async throws(StorageError) -> SnapshotFile {
        let directory = SnapshotDirectory(
            path: try await directory(of: uid).directory, server: uid, cluster: order.metadata.cluster)
        do {
            var metadata = order.metadata
            var verified: ArraySlice<ByteBuffer>?
            if let verify = order.verified {
                let (pieces, fields) = try await code.run(.encoding, verify)
                (verified, metadata.declaredFields) = (pieces[...], fields)
            }
            return try await SnapshotWriter(directory: directory, files: files).write(
                metadata, kind: order.kind, live: code.run(.encoding, order.live), sessions: order.sessions(),
                salt: order.salt,
                pieces: { verified == nil ? try await code.run(.encoding, order.pieces) : verified?.popFirst() })
        } catch let error as StorageError {
            throw error
        } catch {
            throw StorageError(.machine, "the state cannot be encoded: \(error)")
        }
    }

    private func restore(
        _ file: SnapshotFile, _ handlePiece: @escaping @Sendable (SnapshotPiece?) throws -> Void,
        _ code: any MachineCodeRunner
    ) async throws(StorageError) -> SnapshotMetadata {
        try await SnapshotReader.with(file, files: files) { (reader) async throws(StorageError) in
            while true {
                let piece = try await reader.nextPiece()
                do { try await code.run(.decoding) { try handlePiece(piece) } } catch {
                    throw StorageError(.machine, "the state machine rejects it: \(error)")
                }
                if piece == nil { return reader.metadata }
            }
        }
    }

    // MARK: Repair and removal

    private func repair(_ order: RepairOrder, of uid: ServerUID) async throws(StorageError) -> SegmentRepair {
        var live = LiveIndexes()
        if let snapshot = order.snapshot { live = try await liveIndexes(in: snapshot) }
        return SegmentRepair(files: try await directory(of: uid), reader: reader, order: order, live: live)
    }

    private func gaps(
        _ order: GapsOrder, of uid: ServerUID, _ limits: SegmentLimits
    ) async throws(StorageError) -> GapRepair {
        GapRepair(
            files: try await directory(of: uid), order: order, live: try await liveIndexes(in: order.snapshot),
            limits: limits)
    }

    private func removeSegments(_ numbers: [UInt64], of uid: ServerUID) async throws(StorageError) {
        try await directory(of: uid).remove(numbers)
        await reader.forget(uid, numbers: numbers)
    }

    // MARK: Deleting a member

    private func remove(
        _ uid: ServerUID, keeping order: DiscardOrder?
    ) async throws(StorageError) -> DiscardedFiles.Fate? {
        await abandon(uid)
        await reader.forget(uid)
        made.withLock { _ = $0.remove(uid) }
        let path = SegmentFormat.directory(of: uid, in: servers)
        // Try to keep the data. If that fails, the files are deleted below, because the member's deletion was
        // requested.
        var fate: DiscardedFiles.Fate?
        if let order { fate = await discards.keep(order, from: path) }
        do throws(FileSystemError) {
            for name in try await files.list(path) { try await files.removeIfThere("\(path)/\(name)") }
            try await files.perform(.removeDirectory(path: path))
            try await files.perform(.syncDirectory(path: servers))
        } catch {
            guard error.isNotFound else { throw StorageError(error) }
        }
        return fate
    }
}

extension StorageError {
    /// The error for an entry that can't be read.
    init(_ error: SegmentReadError) {
        switch error {
        case .corrupted(let corruption, _):
            self.init(.corrupt, "an entry in a segment is corrupted: \(corruption)", corruptions: [corruption])
        case .failed(let failure, _): self = failure
        case .removed(let segment): self.init(.gone, "segment \(segment.number) of member \(segment.uid) is gone")
        }
    }
}
