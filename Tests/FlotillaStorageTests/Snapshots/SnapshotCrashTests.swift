import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

/// Simulates a crash after each file operation of a snapshot job in turn, and again after each file operation of the
/// following startup.
@Suite struct SnapshotCrashTests {
    /// The kind of crash, which determines which unsynced data is lost.
    private enum Crash: CaseIterable {
        case processKilled
        case powerLost
        case powerLostButNamesKept

        func strike(_ source: SnapshotDisk) -> SnapshotDisk {
            let disk = SnapshotDisk(copying: source)
            switch self {
            case .processKilled: break
            case .powerLost: disk.disk.losePower()
            case .powerLostButNamesKept: disk.disk.losePower(keepingNames: true)
            }
            return disk
        }
    }

    private let pieces = Sample.pieces(100, 2_000)
    private let live = Sample.live([1, 9])

    /// A disk with a snapshot and two checkpoints.
    private func start() async throws -> SnapshotDisk {
        let disk = try await SnapshotDisk()
        _ = try await disk.write(at: 10, pieces: pieces, live: live)
        _ = try await disk.write(.checkpoint, at: 20, pieces: pieces, live: live)
        _ = try await disk.write(.checkpoint, at: 30, pieces: pieces, live: live)
        return disk
    }

    /// Interrupts a job after each of its operations.
    ///
    /// - Parameter allowed: the lists of file names that may exist after a crash. The last list is the result of a
    ///   successful job.
    private func crashEverywhere(
        _ start: SnapshotDisk, allowed: [[String]], _ job: (SnapshotDisk) async throws -> Void
    ) async throws {
        var operations = 0
        while true {
            let disk = SnapshotDisk(copying: start)
            disk.disk.die(after: operations)
            var isDone = true
            do { try await job(disk) } catch { isDone = false }
            for crash in Crash.allCases {
                let comment: Comment = "\(crash) after \(operations)"
                try await startAgain(crash.strike(disk), allowed: isDone ? allowed.suffix(1) : allowed, comment)
            }
            if isDone { break }
            operations += 1
        }
        // Check that the job has at least two operations. Otherwise the test would never have interrupted it midway.
        #expect(operations >= 2)
    }

    /// Loads the snapshots repeatedly, crashing after each file operation in turn, until loading completes. Checks the
    /// files after each attempt.
    private func startAgain(
        _ crashed: SnapshotDisk, allowed: [[String]], _ comment: Comment
    ) async throws {
        let names = try await check(SnapshotDisk(copying: crashed), allowed: allowed, comment)
        for operations in 0... {
            let disk = SnapshotDisk(copying: crashed)
            disk.disk.die(after: operations)
            var isDone = true
            do { _ = try await disk.load() } catch { isDone = false }
            for crash in Crash.allCases {
                // An interrupted startup has not relied on the files that it found, so any allowed state may remain.
                // After a completed startup, the files must not change.
                try await check(crash.strike(disk), allowed: isDone ? [names] : allowed, comment)
            }
            if isDone { break }
        }
    }

    /// Checks that every snapshot file on the disk is complete and that the file names are allowed. Returns the file
    /// names.
    @discardableResult
    private func check(_ disk: SnapshotDisk, allowed: [[String]], _ comment: Comment) async throws -> [String] {
        let (set, corruptions) = try await disk.load()
        #expect(corruptions.isEmpty, comment)
        for file in set.snapshots + set.checkpoints {
            let contents = try await disk.read(file)
            #expect(contents.pieces == pieces && contents.live == live, comment)
        }
        #expect(disk.names == (set.snapshots + set.checkpoints).map(\.name).sorted(), comment)
        #expect(allowed.contains(disk.names), comment)
        // A file that loading has found must survive a later power failure.
        disk.disk.losePower()
        #expect(try await disk.load().set == set, comment)
        return disk.names
    }

    @Test(arguments: [SnapshotKind.snapshot, .checkpoint])
    func `after a crash, a new snapshot file is complete or missing`(kind: SnapshotKind) async throws {
        let disk = try await start()
        let done = SnapshotDisk(copying: disk)
        _ = try await done.write(kind, at: 40, pieces: pieces, live: live)
        try await crashEverywhere(disk, allowed: [disk.names, done.names]) { disk in
            _ = try await disk.write(kind, at: 40, pieces: pieces, live: live)
        }
    }

    @Test func `after a crash, an overwritten snapshot is either the old or the new file`() async throws {
        let disk = try await start()
        try await crashEverywhere(disk, allowed: [disk.names]) { disk in
            _ = try await disk.write(at: 10, pieces: pieces, live: live, salt: 99)
        }
    }

    @Test func `after a crash during a promotion, either the checkpoint or the snapshot exists`() async throws {
        let disk = try await start()
        let checkpoint = try #require(try await disk.load().set.newestCheckpoint(atOrBelow: 25))
        let done = SnapshotDisk(copying: disk)
        _ = try await checkpoint.durablyPromote(done.files)
        try await crashEverywhere(disk, allowed: [disk.names, done.names]) { disk in
            let promoted = try await checkpoint.durablyPromote(disk.files)
            #expect(promoted.kind == .snapshot && promoted.index == 20)
        }
    }

    @Test func `obsolete snapshot files are deleted one at a time, in order`() async throws {
        let disk = try await start()
        _ = try await disk.write(at: 50, pieces: pieces, live: live)
        let obsolete = try await disk.load().set.obsolete()
        #expect(obsolete.map(\.index) == [10, 20, 30])
        let allowed = (0...3).map { gone in
            disk.names.filter { name in !obsolete[..<gone].contains { $0.name == name } }
        }
        try await crashEverywhere(disk, allowed: allowed) { disk in
            try await SnapshotSet.durablyRemove(obsolete, files: disk.files)
        }
    }

    @Test func `after a crash a received snapshot is complete or missing`() async throws {
        let disk = try await start()
        let sender = try await SnapshotDisk()
        let file = try await sender.write(at: 60, pieces: pieces, live: live)
        try await crashEverywhere(disk, allowed: [disk.names, (disk.names + [file.name]).sorted()]) { disk in
            try await receive(file, from: sender, on: disk)
        }
    }

    @Test func `a received snapshot that is abandoned leaves no file`() async throws {
        let disk = try await start()
        let sender = try await SnapshotDisk()
        let file = try await sender.write(at: 60, pieces: pieces, live: live)
        try await crashEverywhere(disk, allowed: [disk.names]) { disk in
            var receiver = try await SnapshotReceiver.begin(
                directory: SnapshotDisk.directory, index: 60, term: 7, length: file.bytes, files: disk.files)
            try await receiver.append(at: 0, ByteBuffer(bytes: sender.disk.contents(file.path)))
            _ = try await receiver.finish()
            await receiver.abandon()
        }
    }

    private func receive(_ file: SnapshotFile, from sender: SnapshotDisk, on disk: SnapshotDisk) async throws {
        var receiver = try await SnapshotReceiver.begin(
            directory: SnapshotDisk.directory, index: file.index, term: file.term, length: file.bytes,
            files: disk.files)
        var reader = try await SnapshotReader.open(file, files: sender.files)
        while receiver.received < file.bytes {
            let part = try await reader.read(at: receiver.received, count: 700)
            try await receiver.append(at: receiver.received, part)
        }
        try await reader.close()
        #expect(try await receiver.finish() == Sample.metadata(60, term: 7))
        #expect(try await receiver.commit() == file)
    }
}
