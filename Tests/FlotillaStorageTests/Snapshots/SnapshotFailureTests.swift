import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore
import Synchronization
import Testing

/// Tests snapshots with a full disk, a failing disk, a state machine that fails to serialize, and cancellation.
@Suite struct SnapshotFailureTests {
    private let pieces = Sample.pieces(1_200_000, 800_000, 900_000)
    private let temporary = ".snap.tmp"

    private struct Unwilling: Error, Equatable {
        var piece: Int
    }

    /// A disk with one snapshot.
    private func start() async throws -> SnapshotDisk {
        let disk = try await SnapshotDisk()
        _ = try await disk.write(at: 5)
        return disk
    }

    private func expectUnchanged(_ disk: SnapshotDisk, _ comment: Comment) async throws {
        #expect(disk.names == ["snapshot-0000000000000005-0000000000000007.snap"], comment)
        let (set, corruptions) = try await disk.load()
        #expect(set.snapshots.map(\.index) == [5] && corruptions.isEmpty, comment)
        // Writing the next snapshot must succeed.
        _ = try await disk.write(pieces: pieces)
    }

    @Test func `a full disk at any write leaves the existing snapshots unchanged`() async throws {
        let whole = try await start()
        let before = whole.disk.journal.count
        _ = try await whole.write(pieces: pieces)
        let writes = whole.disk.journal[before...].count { $0.hasPrefix("write") }
        #expect(writes >= 3)
        for write in 0..<writes {
            let disk = try await start()
            disk.disk.fail("write", on: temporary, errno: ENOSPC, after: write)
            let error = await #expect(throws: StorageError.self) { try await disk.write(pieces: pieces) }
            #expect(error?.cause?.isOutOfSpace == true)
            disk.disk.heal()
            try await expectUnchanged(disk, "full at write \(write)")
        }
    }

    @Test(arguments: ["open", "write", "write out", "sync", "close", "rename"])
    func `a failed file operation leaves the existing snapshots unchanged`(operation: String) async throws {
        let disk = try await start()
        disk.disk.fail(operation, on: temporary, errno: EIO, once: true)
        let error = await #expect(throws: StorageError.self) { try await disk.write(pieces: pieces) }
        #expect(error?.code == .fileSystem && error?.cause?.operation == operation)
        try await expectUnchanged(disk, "\(operation)")
    }

    @Test func `a failed sync of the directory is reported`() async throws {
        let disk = try await start()
        disk.disk.fail("sync directory", on: SnapshotDisk.directory.path, errno: EIO, once: true)
        await #expect(throws: StorageError.self) { try await disk.write(pieces: pieces) }
        #expect(try await disk.load().set.snapshots.map(\.index) == [5, 100])
    }

    @Test func `an error while serializing the state leaves the existing snapshots unchanged`() async throws {
        for last in 0...3 {
            let disk = try await start()
            var given = 0
            await #expect(throws: Unwilling(piece: last)) {
                try await SnapshotWriter(directory: SnapshotDisk.directory, files: disk.files).write(
                    Sample.metadata(100, term: 7), kind: .snapshot, live: LiveIndexes(), salt: 1
                ) {
                    if given == last { throw Unwilling(piece: given) }
                    given += 1
                    return pieces[given - 1]
                }
            }
            try await expectUnchanged(disk, "thrown at \(last)")
        }
    }

    @Test func `cancelling a write at any point leaves the existing snapshots unchanged`() async throws {
        let live = Sample.live(Array(1...70_000))
        // The writer calls `isCancelled` six times: before each of two blocks of live indexes, before each of three
        // blocks of state, and before the end.
        for timeout in 0..<6 {
            let disk = try await start()
            let asked = Mutex(0)
            var rest = pieces[...]
            await #expect(throws: SnapshotRefusal.cancelled) {
                try await SnapshotWriter(directory: SnapshotDisk.directory, files: disk.files).write(
                    Sample.metadata(70_000, term: 7), kind: .snapshot, live: live, salt: 1,
                    isCancelled: {
                        asked.withLock {
                            $0 += 1
                            return $0 > timeout
                        }
                    }
                ) { rest.popFirst() }
            }
            #expect(asked.withLock { $0 } == timeout + 1)
            #expect(rest.count == 3 - max(0, timeout - 2))
            try await expectUnchanged(disk, "cancelled at \(timeout)")
        }
    }

    @Test func `a failed snapshot read is reported and can be retried`() async throws {
        let disk = try await SnapshotDisk()
        let file = try await disk.write(pieces: pieces)
        try await SnapshotReader.with(file, files: disk.files) { (reader) async throws(StorageError) in
            for piece in pieces {
                disk.disk.fail("read", on: ".snap", errno: EIO)
                // The call succeeds despite the injected error if the reader has already buffered the block.
                do throws(StorageError) {
                    let got = try await reader.nextPiece()
                    #expect(got == .state(piece))
                    disk.disk.heal()
                    continue
                } catch {
                    #expect(error.code == .fileSystem && error.cause?.operation == "read")
                }
                disk.disk.heal()
                #expect(try await reader.nextPiece() == .state(piece))
            }
            #expect(try await reader.nextPiece() == nil)
            disk.disk.fail("read", on: ".snap", errno: EIO)
            await #expect(throws: StorageError.self) { try await reader.verify() }
            disk.disk.heal()
            // Fail the second read. The next verification then requests the bytes of the first read again, which must
            // not come from the overwritten buffer.
            disk.disk.fail("read", on: ".snap", errno: EIO, after: 1)
            await #expect(throws: StorageError.self) { try await reader.verify() }
            disk.disk.heal()
            try await reader.verify()
        }
    }

    @Test(arguments: ["open", "read", "look up"])
    func `loading reports which snapshot can't be read`(operation: String) async throws {
        let disk = try await start()
        disk.disk.fail(operation, on: ".snap", errno: EIO)
        let loaded = try await disk.load()
        #expect(loaded.set.snapshots.isEmpty && !loaded.set.corrupted.isEmpty)
        #expect(loaded.corruptions.count == loaded.set.corrupted.count && loaded.corruptions.allSatisfy(\.isRefusal))
        disk.disk.heal()
        #expect(try await disk.load().corruptions.isEmpty)
        try await expectUnchanged(disk, "\(operation)")
    }

    @Test(arguments: ["sync directory", "list", "close", "remove"])
    func `loading throws a directory error instead of reporting corruption`(operation: String) async throws {
        let disk = try await start()
        let memory = AlignedMemory(capacity: 1)
        try await disk.files.durablyReplace(
            "snapshot-1.snap.tmp", in: SnapshotDisk.directory.path, count: 1, from: memory)
        disk.disk.fail(operation, on: "", errno: EIO)
        let error = await #expect(throws: StorageError.self) { try await disk.load() }
        #expect(error?.code == .fileSystem && error?.cause?.operation == operation)
        disk.disk.heal()
        _ = try await disk.load()
        try await expectUnchanged(disk, "\(operation)")
    }

    @Test func `a missing directory contains no snapshots`() async throws {
        let disk = try await SnapshotDisk()
        let directory = SnapshotDirectory(path: "/none", server: Sample.uid(1), cluster: Sample.clusterID)
        let (set, corruptions) = try await SnapshotSet.load(directory: directory, files: disk.files)
        #expect(set == SnapshotSet(directory: directory) && corruptions.isEmpty)
    }

    @Test func `a snapshot that is truncated while it is being read is reported as corrupted`() async throws {
        let disk = try await SnapshotDisk()
        let file = try await disk.write(pieces: pieces)
        try await SnapshotReader.with(file, files: disk.files) { (reader) async throws(StorageError) in
            disk.disk.change(file.path) { $0.removeLast($0.count - 5_000) }
            let error = await #expect(throws: StorageError.self) { try await reader.verify() }
            #expect(error?.corruptions.map(\.kind) == [.fileLength])
        }
    }
}
