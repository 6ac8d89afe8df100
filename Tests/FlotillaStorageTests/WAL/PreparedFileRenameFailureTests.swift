import FlotillaStorage
import FlotillaWire
import Testing

/// The next file of the log is filled with zeros, and then there is no space for its name or for `highest`.
@Suite struct PreparedFileRenameFailureTests {
    @Test(arguments: [("rename", "2.wal.tmp"), ("sync directory", TestLog.directory), ("rename", "/highest.tmp")])
    func `the file's space is freed`(operation: String, refused: String) async throws {
        let log = try await TestLog()
        log.disk.fail(operation, on: refused, errno: 28)
        await log.write(.serverCreated(Sample.creation(1)))
        #expect(log.failures.isEmpty && log.log.status.diskFull)
        for path in [log.path(2), log.path(2) + ".tmp"] {
            #expect(log.disk.contents(path).count <= 4_096, "nobody can use the room of \(path)")
        }
        // Recovery finds no file missing, and neither does the log when there is space again.
        #expect(try await recover(log.disk).values.servers.count == 1)
        log.disk.heal()
        for _ in 0..<2 { await log.settle() }
        #expect(!log.log.status.diskFull && log.disk.contents(log.path(2)).count == 64 << 10)
        #expect(try await recover(log.disk).values.servers.count == 1)
    }
}
