import FlotillaWire
import Foundation
import Testing

@testable import FlotillaStorage

/// Tests that a node refuses an outdated copy of its write-ahead log or data directory, and starts in all other cases.
@Suite struct LogPairingTests {
    private static let (node, owner) = ("/data/node", "/log/owner")
    private var disk = MemoryDisk()
    private var starts: UInt64 = 0

    @discardableResult private mutating func start() async throws -> DataDirectory {
        starts += 1
        let directory = try await DataDirectory.open(
            path: "/data", walPath: "/log", name: Sample.name("n1"), newNodeID: NodeID(high: 1, low: starts << 20),
            files: disk.files)
        try await directory.close(disk.files)
        return directory
    }

    /// Restores an old copy of a file, and returns the error of the next startup.
    private mutating func refusal(restoring path: String, _ copy: [UInt8]) async -> String? {
        let current = disk.disk.contents(path)
        disk.disk.change(path) { $0 = copy }
        do { try await start() } catch {
            disk.disk.change(path) { $0 = current }
            return (error as? StorageError)?.message
        }
        return nil
    }

    /// Rewrites an identity file as release 0.6 does, which is without the pairing.
    private func removePairing(from path: String) {
        disk.disk.change(path) { bytes in
            bytes.removeLast(20)
            (bytes[10], bytes[12]) = (0, bytes[12] - 16)
            bytes += withUnsafeBytes(of: Checksum.crc32c(bytes).littleEndian, Array.init)
        }
    }

    @Test mutating func `a log that was copied before the last startup is refused, and the current log still works`()
        async throws
    {
        try await start()
        let copy = disk.disk.contents(Self.owner)
        try await start()
        #expect(await refusal(restoring: Self.owner, copy)?.contains("not the copy that the node used last") == true)
        try await start()
    }

    @Test mutating func `a data directory that is older than the log is refused`() async throws {
        try await start()
        let copy = disk.disk.contents(Self.node)
        try await start()
        #expect(await refusal(restoring: Self.node, copy)?.contains("data directory is older") == true)
    }

    @Test mutating func `a log that was copied while the node ran is refused after the shutdown`() async throws {
        let directory = try await start()
        let copy = disk.disk.contents(Self.owner)
        try await directory.recordShutdown(disk.files)
        #expect(await refusal(restoring: Self.owner, copy) != nil)
    }

    @Test mutating func `files of release 0.6 open, also after a rollback, and are then protected`() async throws {
        try await start()
        for path in [Self.node, Self.owner] { removePairing(from: path) }
        let copy = disk.disk.contents(Self.owner)
        try await start()
        removePairing(from: Self.node)
        try await start()
        #expect(await refusal(restoring: Self.owner, copy) != nil)
    }

    @Test(arguments: [false, true])
    mutating func `a node starts after two crashes at any file operations`(keepingNames: Bool) async throws {
        try await start()
        let original = disk.disk
        for (first, second) in (0..<40).flatMap({ first in (0..<40).map { (first, $0) } }) {
            disk = MemoryDisk(copying: original)
            disk.disk.die(after: first)
            _ = try? await start()
            // The first crash ends only the process, so that the next startup sees names that are not yet durable.
            disk = MemoryDisk(copying: disk.disk)
            disk.disk.die(after: second)
            let finished = try? await start()
            if second == 39 { #expect(finished != nil, "the crash points cover the whole startup") }
            disk.disk.losePower(keepingNames: keepingNames)
            disk = MemoryDisk(copying: disk.disk)
            try await start()
        }
    }

    @Test mutating func `a node starts while the log's disk is full`() async throws {
        try await start()
        disk.disk.fail("write", on: "owner.tmp", errno: ENOSPC)
        try await start()
        #expect(try await start().incarnation == Incarnation(3))
    }

    @Test func `the doctor reports an outdated log`() async throws {
        let (original, owner) = (try await DoctorDisk.make(), "\(DoctorDisk.walPath)/owner")
        let said = try await original.changed(owner) { bytes in
            bytes.removeLast(20)
            bytes += Array(repeating: 7, count: 16)
            bytes += withUnsafeBytes(of: Checksum.crc32c(bytes).littleEndian, Array.init)
        }.examine()
        #expect(said.problems.map(\.file) == [owner])
    }
}
