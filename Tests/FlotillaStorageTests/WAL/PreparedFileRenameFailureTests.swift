import FlotillaStorage
import FlotillaWire
import Testing

/// Tests a disk that becomes full after the next log file has been filled with zeros, so that renaming the file or
/// updating the file `highest` fails.
@Suite struct PreparedFileRenameFailureTests {
    @Test(arguments: [("rename", "2.wal.tmp"), ("sync directory", TestLog.directory), ("rename", "/highest.tmp")])
    func `a failed preparation frees the log file's disk space`(operation: String, refused: String) async throws {
        let log = try await TestLog()
        log.disk.fail(operation, on: refused, errno: 28)
        await log.write(.serverCreated(Sample.creation(1)))
        #expect(log.failures.isEmpty && log.log.status.diskFull)
        for path in [log.path(2), log.path(2) + ".tmp"] {
            #expect(log.disk.contents(path).count <= 4_096, "nobody can use the room of \(path)")
        }
        // Recovery must not report a missing file, and the log must prepare the file again once there is space.
        #expect(try await recover(log.disk).values.servers.count == 1)
        log.disk.heal()
        for _ in 0..<2 { await log.settle() }
        #expect(!log.log.status.diskFull && log.disk.contents(log.path(2)).count == 64 << 10)
        #expect(try await recover(log.disk).values.servers.count == 1)
    }
}
