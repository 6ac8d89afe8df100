import FlotillaStorage
import FlotillaWire
import Testing

/// Tests recovery when the disk can't read a write-ahead log file at startup.
@Suite struct LogFileReadRetryTests {
    @Test(arguments: [true, false])
    func `recovery survives one failed log read, but not a lasting read error`(isOver: Bool) async throws {
        let made = try await DoctorDisk.make()
        for name in made.disk.names(in: DoctorDisk.walPath) where name.hasSuffix(".wal") {
            let disk = MemoryDisk(copying: made.disk)
            disk.disk.fail("read", on: name, errno: 5, once: isOver)
            do {
                let node = try await Recovery.run(
                    settings: TestLog.settings(), nodeID: Sample.nodeID, dataDirectory: DoctorDisk.path,
                    files: disk.files)
                #expect(isOver && node.servers.count == 2, "\(name)")
            } catch {
                #expect(!isOver && error.cause?.errno == 5 && error.message.contains(name), "\(error)")
            }
        }
    }
}
