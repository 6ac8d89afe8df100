import FlotillaStorage
import FlotillaWire
import Foundation
import NIOCore
import Synchronization
import TestSupport
import Testing

/// Tests `PosixFileSystem` with real files in a temporary directory.
@Suite struct PosixFileSystemTests {
    /// A directory that is deleted at the end of a test.
    private final class Directory {
        let path = NSTemporaryDirectory() + "flotilla-storage-" + UUID().uuidString
        init() throws { try FileManager.default.createDirectory(atPath: path, withIntermediateDirectories: true) }
        deinit { try? FileManager.default.removeItem(atPath: path) }
    }

    private let files = AsyncFiles()

    @Test(arguments: [(0, 0, 900), (10, 10, 900), (10, 5, 500), (10, 0, 0)])
    func `free space is reported in bytes even if inodes are scarcer`(inodes: Int, free: Int, blocks: Int) {
        var disk = statvfs()
        (disk.f_frsize, disk.f_blocks, disk.f_bavail) = (4_096, 1_000, 900)
        (disk.f_files, disk.f_favail) = (numericCast(inodes), numericCast(free))
        guard case .room(let freeBytes, let bytes) = PosixFileSystem.space(in: disk) else {
            Issue.record("the result is not an amount of disk space")
            return
        }
        #expect(freeBytes == blocks * 4_096 && bytes == 1_000 * 4_096)
    }

    /// The C library packs directory entries back to back, and each entry is only as long as its name requires. Reading
    /// all of `d_name` could therefore cross into unmapped memory.
    @Test func `the name of a directory entry at the end of mapped memory is read without a crash`() throws {
        let page = sysconf(Int32(_SC_PAGESIZE))
        let pages = try #require(mmap(nil, 2 * page, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0))
        try #require(pages != MAP_FAILED && mprotect(pages + page, page, PROT_NONE) == 0)
        defer { munmap(pages, 2 * page) }
        let entry = pages + page - 32
        let offset = try #require(MemoryLayout<dirent>.offset(of: \.d_name))
        (entry + offset).copyMemory(from: "1359", byteCount: 5)
        #expect(PosixFileSystem.name(of: entry.assumingMemoryBound(to: dirent.self)) == "1359")
    }

    @Test func `written bytes are read back`() async throws {
        let directory = try Directory()
        let path = directory.path + "/file"
        let memory = AlignedMemory(capacity: 8_192)
        memory.base.storeBytes(of: 0x1234_5678, toByteOffset: 5_000, as: UInt32.self)
        try await files.with(path, [.write, .createNew]) { (file) async throws(FileSystemError) in
            try await files.perform(.zeroFill(file, count: 3 << 20))
            try await files.perform(.write(file, at: 4_096, count: 8_192, from: memory))
            try await files.perform(.writeOut(file, at: 4_096, count: 8_192))
            try await files.perform(.syncData(file))
            try await files.perform(.syncAll(file))
        }
        #expect(try await files.size(path) == 3 << 20)
        let back = AlignedMemory(capacity: 4 << 20)
        let count = try await files.with(path) { (file) async throws(FileSystemError) in
            try await files.read(file, at: 4_096, count: 4 << 20, into: back)
        }
        #expect(count == (3 << 20) - 4_096)
        #expect(back.bytes.loadUnaligned(fromByteOffset: 5_000, as: UInt32.self) == 0x1234_5678)
    }

    @Test func `errors name the operation and the path`() async throws {
        let directory = try Directory()
        let path = directory.path + "/none"
        let missing = await #expect(throws: FileSystemError.self) { try await files.open(path) }
        #expect(missing?.isNotFound == true && missing?.path == path && missing?.operation == "open")
        try await files.perform(.close(try await files.open(path, [.write, .createNew])))
        let taken = await #expect(throws: FileSystemError.self) { try await files.open(path, [.write, .createNew]) }
        #expect(taken?.isAlreadyThere == true)
        let readOnly = try await files.open(path)
        let refused = await #expect(throws: FileSystemError.self) {
            try await files.perform(.write(readOnly, at: 0, count: 1, from: AlignedMemory(capacity: 1)))
        }
        #expect(refused?.path == path && refused?.operation == "write")
    }

    /// Runs in a separate process, so that no other test can reuse the number of the closed descriptor.
    @Test func `the error of a failed close names the path`() async throws {
        await #expect(processExitsWith: .success) {
            let path = NSTemporaryDirectory() + "flotilla-close-\(getpid())"
            defer { unlink(path) }
            let files = AsyncFiles()
            let file = try await files.open(path, [.write, .createNew])
            close(file.rawValue)
            let error = await #expect(throws: FileSystemError.self) { try await files.perform(.close(file)) }
            try #require(error?.path == path && error?.operation == "close")
        }
    }

    /// Runs in a separate process, because the test lowers the limit of open files.
    @Test func `files are written although connections have used up all descriptors`() async throws {
        await #expect(processExitsWith: .success) {
            try CurrentProcess.limitOpenFiles(to: 512)
            let directory = NSTemporaryDirectory() + "flotilla-descriptors-\(getpid())"
            let files = AsyncFiles()
            try await files.durablyMakeDirectory(directory)
            let memory = AlignedMemory(capacity: 1)
            for _ in 0..<100 {
                // Take every free descriptor, as new network connections would.
                while dup(STDERR_FILENO) >= 0 {}
                try await files.durablyReplace("file", in: directory, count: 1, from: memory)
            }
            try #require(try await files.list(directory) == ["file"])
            try await files.removeIfThere("\(directory)/file")
            try await files.perform(.removeDirectory(path: directory))
        }
    }

    /// The kernel returns `/proc/self/maps` in several short reads. A buffered read across a bad sector behaves in the
    /// same way: it returns the data before the sector, and only the next read reports the error.
    @Test(.requiresLinux)
    func `a short read is not mistaken for the end of the file`() async throws {
        let memory = AlignedMemory(capacity: 4 << 20)
        let count = try await files.with("/proc/self/maps") { (file) async throws(FileSystemError) in
            try await files.read(file, at: 0, count: memory.capacity, into: memory)
        }
        // `[stack]` is on one of the file's last lines, so finding it shows that reading continued past the first short
        // read.
        #expect(String(decoding: memory.bytes[..<count], as: UTF8.self).contains("[stack]"))
    }

    /// Syncing `/proc` fails with `EINVAL` on Linux. The test runs in a separate process, because `skipsDirectorySyncs`
    /// is a process-wide flag.
    @Test(.requiresLinux)
    func `an unsupported directory sync succeeds and sets the flag for a warning`() async throws {
        await #expect(processExitsWith: .success) {
            let files = AsyncFiles()
            try await files.perform(.syncDirectory(path: NSTemporaryDirectory()))
            let wasNoted = PosixFileSystem.skipsDirectorySyncs.load(ordering: .relaxed)
            try #require(!wasNoted)
            try await files.perform(.syncDirectory(path: "/proc"))
            let isNoted = PosixFileSystem.skipsDirectorySyncs.load(ordering: .relaxed)
            try #require(isNoted)
        }
    }

    @Test func `directories are created and listed, and files renamed`() async throws {
        let directory = try Directory()
        try await files.durablyMakeDirectory(directory.path + "/a/b/c")
        try await files.durablyMakeDirectory(directory.path + "/a/b/c")
        let memory = AlignedMemory(capacity: 10)
        try await files.durablyReplace("x", in: directory.path + "/a/b", count: 10, from: memory)
        try await files.durablyReplace("x", in: directory.path + "/a/b", count: 7, from: memory)
        #expect(try await files.list(directory.path + "/a/b") == ["c", "x"])
        #expect(try await files.size(directory.path + "/a/b/x") == 7)
    }

    @Test func `closing a file releases its lock even if a forked process has the file open`() async throws {
        let directory = try Directory()
        let first = try await files.open(directory.path + "/lock", .create)
        _ = try await files.perform(.lock(first))
        // The duplicate descriptor shares the lock, as a descriptor inherited by a child process would.
        let inherited = dup(first.rawValue)
        defer { close(inherited) }
        _ = try await files.perform(.close(first))
        let second = try await files.open(directory.path + "/lock")
        _ = try await files.perform(.lock(second))
        _ = try await files.perform(.close(second))
    }

    @Test func `a locked file can't be locked again`() async throws {
        let directory = try Directory()
        let first = try await DataDirectory.open(
            path: directory.path, name: Sample.name("n1"), newNodeID: Sample.nodeID, files: files)
        let error = await #expect(throws: StorageError.self) {
            try await DataDirectory.open(
                path: directory.path, name: Sample.name("n1"), newNodeID: Sample.nodeID, files: AsyncFiles())
        }
        #expect(error?.code == .locked)
        try await first.close(files)
        let second = try await DataDirectory.open(
            path: directory.path, name: Sample.name("n1"), newNodeID: Sample.nodeID, files: files)
        #expect(second.incarnation == Incarnation(2))
        try await second.close(files)
    }

    @Test(arguments: WALSyncMethod.allCases)
    func `a write-ahead log is written to real files and recovered`(method: WALSyncMethod) async throws {
        let directory = try Directory()
        var settings = TestLog.settings(method: method)
        settings.directory = directory.path
        let mode = try await settings.resolveWriteMode(files)
        let preparer = WALFilePreparer(settings: settings, mode: mode, nodeID: Sample.nodeID)
        let completions = CompletionQueue()
        let log = WriteAheadLog(
            settings: settings, mode: mode, start: WALStart(nodeID: Sample.nodeID),
            fileSystem: PosixFileSystem { completions.add($0) },
            handlers: WriteAheadLog.Handlers(
                durable: { _, _ in }, failure: { Issue.record($0) }, prepare: { _, _ in }, remove: { _, _ in }))
        log.start()
        for sequence in 1...3 as ClosedRange<UInt64> {
            log.fileReady(try await preparer.prepare(WantedFile(sequence: sequence), salt: sequence, files: files))
        }
        log.append([.serverCreated(Sample.creation(1))])
        for index in 1...9 as ClosedRange<UInt64> {
            log.append([Sample.entries(1, index...index, term: 1, body: 9_000)])
            while case let arrived = completions.take(), !arrived.isEmpty { arrived.forEach(log.complete) }
        }
        log.stop()
        while case let arrived = completions.take(), !arrived.isEmpty { arrived.forEach(log.complete) }
        #expect(log.isStopped)
        let node = try await Recovery.run(settings: settings, nodeID: Sample.nodeID, files: files)
        #expect(node.servers.first?.table.lastIndex == 9)
        #expect(try await files.list(directory.path).count == 4)
    }

    @Test(arguments: [0, 4_096, 100] as [UInt64], [10, 65_536, 300_001])
    func `writes of any offset and length to an uncached file are read back`(offset: UInt64, count: Int) async throws {
        let directory = try Directory()
        let path = directory.path + "/file"
        let memory = AlignedMemory(capacity: count)
        for place in 0..<count { memory.base.storeBytes(of: UInt8(place % 251), toByteOffset: place, as: UInt8.self) }
        try await files.with(path, [.write, .createNew, .uncached]) { (file) async throws(FileSystemError) in
            try await files.perform(.write(file, at: offset, count: count, from: memory))
            try await files.perform(.writeOut(file, at: offset, count: count))
            try await files.perform(.write(file, at: offset + UInt64(count), count: 7, from: memory))
            try await files.perform(.syncAll(file))
        }
        let back = AlignedMemory(capacity: 1 << 20)
        let got = try await files.with(path) { (file) async throws(FileSystemError) in
            try await files.read(file, at: offset, count: 1 << 20, into: back)
        }
        #expect(Array(back.bytes[..<got]) == Array(memory.bytes[..<count]) + Array(memory.bytes[..<7]))
    }
}
