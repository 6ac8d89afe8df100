import FlotillaSimulation
import FlotillaStorage
import Foundation
import Testing

@Suite("Faults of members' files on a simulated disk")
struct FileTroublesTests {
    private let world = DiskWorld()

    /// Creates a process on the disk, and opens one segment file and one write-ahead log file.
    private func files() throws -> (process: DiskProcess, segment: OpenFile, log: OpenFile) {
        let process = DiskProcess(world)
        for path in ["/servers", "/wal"] { try process.perform(.makeDirectory(path: path)) }
        let segment = try process.open("/servers/1.seg", [.write, .createNew])
        let log = try process.open("/wal/1.wal", [.write, .createNew])
        for file in [segment, log] { try process.write(file, bytes(1, 1_024)) }
        return (process, segment, log)
    }

    @Test func `a read fault fails a segment read but not its immediate retry or a write-ahead log read`() throws {
        let (process, segment, log) = try files()
        world.disk.troubles.refusedReads = 1_000
        let memory = AlignedMemory(capacity: 512)
        #expect(try process.failure(.read(segment, at: 0, count: 512, into: memory)) == EIO)
        #expect(try process.failure(.read(segment, at: 0, count: 512, into: memory)) == nil)
        #expect(try process.failure(.read(log, at: 0, count: 512, into: memory)) == nil)
    }

    @Test func `a full-disk fault keeps segments from growing but not the write-ahead log`() throws {
        let (process, segment, log) = try files()
        world.disk.troubles.isFull = true
        let memory = DiskProcess.memory(bytes(2, 512))
        #expect(try process.failure(.write(segment, at: 1_024, count: 512, from: memory)) == ENOSPC)
        #expect(try process.failure(.write(segment, at: 0, count: 512, from: memory)) == nil)
        #expect(try process.failure(.write(log, at: 1_024, count: 512, from: memory)) == nil)
    }

    @Test func `a bad sector stays unreadable until it is written again`() throws {
        let (process, segment, _) = try files()
        var random = Randomness(seed: 1)
        #expect(world.disk.spoilServerFile(using: &random) != nil)
        #expect(throws: FileSystemError.self) { try process.read(segment, count: 1_024) }
        #expect(throws: FileSystemError.self) { try process.read(segment, count: 1_024) }
        try process.write(segment, bytes(3, 1_024))
        #expect(try process.read(segment, count: 1_024) == bytes(3, 1_024))
    }

    @Test func `a lost file does not reappear after a power failure`() throws {
        let (process, _, _) = try files()
        try process.perform(.syncDirectory(path: "/servers"))
        world.disk.loseFile("/servers/1.seg")
        world.disk.losePower(unsynced: .lost)
        #expect(!world.disk.exists("/servers/1.seg"))
    }

    @Test func `a delay fault slows down individual reads of a segment`() throws {
        let (process, segment, _) = try files()
        world.disk.troubles.lateOperations = 1_000
        world.disk.troubles.lateness = 3_000_000_000
        let start = world.scheduler.now
        for _ in 0..<20 { _ = try process.read(segment, count: 512) }
        #expect(world.scheduler.now - start > 10_000_000_000)
    }
}
