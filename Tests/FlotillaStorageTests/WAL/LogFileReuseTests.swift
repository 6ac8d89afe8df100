import FlotillaStorage
import FlotillaWire
import Foundation
import Testing

/// Tests the reuse of write-ahead log files. Recovery must never mistake a file's old data for new batches.
@Suite struct LogFileReuseTests {
    /// A log that writes to a reused file, with the current and the old contents of the file.
    private struct Scene {
        let reusing: ReusingLog
        let path: String
        let contents: [UInt8]
        let earlier: [UInt8]
        /// The offsets of the file's batches, and the offset at which old data begins.
        let offsets: [Int]

        init() async throws {
            reusing = try await ReusingLog.make()
            path = reusing.log.path(reusing.current)
            contents = reusing.log.disk.contents(path)
            earlier = try await ReusingLog.make(full: reusing.current - 3).log.disk.contents(path)
            let prefix = "write \(path) "
            let writes = reusing.log.disk.journal.filter { $0.hasPrefix(prefix) }.map {
                $0.dropFirst(prefix.count).split(separator: " ").compactMap { Int($0) }
            }
            offsets = writes.map { $0[0] } + [(writes.last ?? []).reduce(0, +)]
        }

        /// The same disk with the file changed.
        func changed(_ body: (inout [UInt8]) -> Void) -> MemoryFileSystem {
            let copy = MemoryFileSystem(copying: reusing.log.disk, handler: { _ in })
            copy.change(path, body)
            return copy
        }
    }

    private func walFiles(_ disk: MemoryFileSystem) -> [String] {
        disk.names(in: TestLog.directory).filter { $0.hasSuffix(".wal") }
    }

    private func firstWrite(_ reusing: ReusingLog) -> String? {
        reusing.log.disk.journal.first { $0.hasPrefix("write") }
    }

    @Test func `a released file is reused as the next prepared file without being filled with zeros`()
        async throws
    {
        var reusing = try await ReusingLog.make()
        let disk = reusing.log.disk
        let before = disk.journal.count
        let count = reusing.log.log.status.files
        for _ in 0..<30 { await reusing.append() }
        let later = disk.journal[before...]
        #expect(later.contains { $0.hasPrefix("rename /wal/") && $0.hasSuffix(".wal.tmp") })
        #expect(!later.contains { $0.hasPrefix("zero-fill") || $0.hasPrefix("remove /wal/0") })
        #expect(reusing.log.log.status.files == count && walFiles(disk).count == count)
        #expect(reusing.log.log.status.liveBytes == UInt64(count) * reusing.log.settings.fileBytes)
        let found = try await recover(disk, bases: reusing.bases)
        #expect(found.values.servers.map(\.last) == [reusing.confirmed])
    }

    @Test func `in a reused file, the log resumes after the last batch and ignores the old data`() async throws {
        let scene = try await Scene()
        #expect(scene.contents[56] == 1 && scene.contents[(scene.offsets.last ?? 0)...].contains { $0 != 0 })
        let found = try await recover(scene.reusing.log.disk, bases: scene.reusing.bases)
        #expect(found.values.servers.map(\.last) == [scene.reusing.confirmed])
        #expect(found.node.report.tornBytes == 0 && found.node.report.harmless.isEmpty)
        #expect(walFiles(found.disk) == walFiles(scene.reusing.log.disk), "a file that is prepared stays so")
        var next = try await ReusingLog(on: found.disk, start: found.node.start, behind: scene.reusing.last)
        await next.append(body: 100)
        #expect(firstWrite(next) == "write \(scene.path) \(scene.offsets.last ?? 0) 4096")
        #expect(
            try await recover(next.log.disk, bases: scene.reusing.bases).values.servers.map(\.last) == [next.confirmed])
    }

    /// The test tears the last batch that has records, and removes the seal (the empty batch) that follows it.
    @Test func `in a reused file, a torn batch without a valid header is overwritten`() async throws {
        let scene = try await Scene()
        let end = scene.offsets.count - 2
        let last = scene.offsets[end - 1]
        for lost in [last..<last + 512, last..<scene.offsets[end]] {
            let torn = scene.changed { bytes in
                for range in [lost, scene.offsets[end]..<scene.offsets[end + 1]] {
                    bytes.replaceSubrange(range, with: scene.earlier[range])
                }
            }
            let found = try await recover(torn, bases: scene.reusing.bases)
            #expect(found.values.servers[0].last.rawValue == scene.reusing.last - 1)
            #expect(found.node.report.tornBytes == 0)
            var next = try await ReusingLog(on: found.disk, start: found.node.start, behind: scene.reusing.last - 1)
            await next.append(body: 100)
            #expect(firstWrite(next) == "write \(scene.path) \(last) 4096")
            let again = try await recover(next.log.disk, bases: scene.reusing.bases)
            #expect(again.values.servers[0].last == next.confirmed)
        }
    }

    @Test func `a torn batch with a valid header is kept, and the log continues in the next file`() async throws {
        let scene = try await Scene()
        let end = scene.offsets.count - 2
        let torn = scene.changed { bytes in
            bytes[scene.offsets[end - 1] + 100] ^= 1
            let seal = scene.offsets[end]..<scene.offsets[end + 1]
            bytes.replaceSubrange(seal, with: scene.earlier[seal])
        }
        let found = try await recover(torn, bases: scene.reusing.bases)
        #expect(found.values.servers[0].last.rawValue == scene.reusing.last - 1)
        #expect(found.node.report.tornBytes == 4_096)
        var next = try await ReusingLog(on: found.disk, start: found.node.start, behind: scene.reusing.last - 1)
        await next.append(body: 100)
        #expect(next.log.disk.contents(scene.path) == torn.contents(scene.path))
        let again = try await recover(next.log.disk, bases: scene.reusing.bases)
        #expect(again.values.servers[0].last == next.confirmed)
    }

    @Test func `a missing batch before later batches is corruption, even if old data fills the gap`() async throws {
        let scene = try await Scene()
        for batch in 0..<scene.offsets.count - 2 {
            let range = scene.offsets[batch]..<scene.offsets[batch + 1]
            let lost = scene.changed { $0.replaceSubrange(range, with: scene.earlier[range]) }
            await #expect(throws: StorageError.self) { try await recover(lost, bases: scene.reusing.bases) }
        }
    }

    @Test func `a reused file that still has its old header is reported as corrupted`() async throws {
        let reusing = try await ReusingLog.make()
        // Test both the current file and the prepared file that follows it.
        for number in [reusing.current, reusing.current + 1] {
            let path = reusing.log.path(number)
            let before = try await ReusingLog.make(full: number - 4).log
            let header = before.disk.contents(before.path(number - 3))[..<4_096]
            let disk = MemoryFileSystem(copying: reusing.log.disk, handler: { _ in })
            disk.change(path) { $0.replaceSubrange(..<4_096, with: header) }
            let error = await #expect(throws: StorageError.self) { try await recover(disk, bases: reusing.bases) }
            #expect(error?.corruptions.contains { $0.kind == .fileHeader && $0.file == path } == true)
        }
    }

    @Test func `a released file is not reused if its length differs from the configured length`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)))
        for index in 1...10 as ClosedRange<UInt64> {
            await log.write(Sample.entries(1, index...index, term: index, body: 15_000))
        }
        let settings = TestLog.settings(fileBytes: 128 << 10)
        let found = try await recover(log.disk, settings: settings)
        var next = try await ReusingLog(on: found.disk, start: found.node.start, behind: 10, settings: settings)
        while next.full.count < 4 { await next.append() }
        #expect(walFiles(next.log.disk).allSatisfy { next.log.disk.contents("/wal/\($0)").count == 128 << 10 })
        #expect(
            try await recover(next.log.disk, settings: settings, bases: next.bases).values.servers.map(\.last) == [
                next.confirmed
            ])
    }

    @Test func `on a full disk a released file is deleted, and the log resumes automatically`() async throws {
        var reusing = try await ReusingLog.make()
        let disk = reusing.log.disk
        let files = walFiles(disk).count
        disk.fail("write", on: "highest.tmp", errno: ENOSPC)
        while !reusing.log.log.status.diskFull { await reusing.append() }
        await reusing.log.settle()
        #expect(walFiles(disk).count < files && reusing.log.log.status.files == walFiles(disk).count)
        disk.heal()
        await reusing.log.settle()
        #expect(!reusing.log.log.status.diskFull)
        for _ in 0..<20 { await reusing.append() }
        #expect(reusing.log.failures.isEmpty && reusing.log.log.status.files == walFiles(disk).count)
        #expect(
            try await recover(disk, bases: reusing.bases).values.servers.map(\.last) == [
                LogIndex(reusing.last)
            ])
    }

    @Test func `releasing a file lets a log at its size limit accept commands again`() async throws {
        var settings = TestLog.settings()
        settings.maxTotalBytes = 3 * settings.fileBytes
        let log = try await TestLog(settings: settings)
        await log.write(.serverCreated(Sample.creation(1)))
        for index in 1...8 as ClosedRange<UInt64> {
            await log.write(Sample.entries(1, index...index, term: index, body: 15_000))
        }
        #expect(log.log.status.limitReached && !log.log.status.waitingForFile)
        await log.write(.filesReleased(oldest: 2))
        #expect(!log.log.status.limitReached && log.log.status.liveBytes == 3 * settings.fileBytes)
    }
}
