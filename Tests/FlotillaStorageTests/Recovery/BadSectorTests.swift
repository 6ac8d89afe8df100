import FlotillaStorage
import FlotillaWire
import Testing

/// Tests recovery when one file of one member can't be read at startup.
@Suite struct BadSectorTests {
    /// Simulates a file system that can't read the inode of a member's file or directory.
    @Test func `a node starts without the member that has an unreadable inode`() async throws {
        let made = try await DoctorDisk.make()
        let directory = DoctorDisk.servers(1)
        for path in [directory] + made.disk.names(in: directory).map({ "\(directory)/\($0)" }) {
            let disk = MemoryDisk(copying: made.disk)
            for operation in ["open", "look up", "list"] { disk.disk.fail(operation, on: path, errno: 117) }
            let node = try await DoctorDisk.recover(disk)
            #expect(node.servers.count + node.lost.count == 2 && node.lost.allSatisfy(\.mayComeBack), "\(path)")
            disk.disk.heal()
            #expect(try await DoctorDisk.recover(disk).servers.count == 2, "\(path)")
        }
    }

    @Test func `a node starts without the member that has an unreadable file`() async throws {
        let made = try await DoctorDisk.make()
        let directory = DoctorDisk.servers(1)
        let files = made.disk.names(in: directory)
        func start(_ disk: MemoryDisk) async throws -> (servers: Int, lost: Int) {
            let node = try await Recovery.run(
                settings: TestLog.settings(), nodeID: Sample.nodeID, dataDirectory: DoctorDisk.path, files: disk.files)
            return (node.servers.count, node.lost.count)
        }
        let whole = try await start(MemoryDisk(copying: made.disk))
        for name in files {
            for isCorrupted in [true, false] {
                let disk = MemoryDisk(copying: made.disk)
                if isCorrupted {
                    disk.disk.change("\(directory)/\(name)") { for place in 0..<$0.count { $0[place] = 0x55 } }
                } else {
                    disk.disk.fail("read", on: "\(directory)/\(name)", errno: 5)
                }
                let found = try await start(disk)
                #expect(found.servers >= whole.servers - 1, "\(name)")
                #expect(found.servers + found.lost == whole.servers + whole.lost, "\(name)")
            }
        }
    }
}
