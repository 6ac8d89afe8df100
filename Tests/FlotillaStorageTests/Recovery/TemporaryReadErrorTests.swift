import FlotillaStorage
import FlotillaWire
import Testing

/// Tests a member's file that is unreadable at one startup and readable at the next.
@Suite struct TemporaryReadErrorTests {
    private func start(_ disk: MemoryDisk) async throws -> RecoveredNode {
        try await Recovery.run(
            settings: TestLog.settings(), nodeID: Sample.nodeID, dataDirectory: DoctorDisk.path, files: disk.files)
    }

    @Test func `a member with a temporarily unreadable file is recovered at the next startup`() async throws {
        let made = try await DoctorDisk.make()
        for number in [UInt64(1), 2] {
            let directory = DoctorDisk.servers(number)
            for name in made.disk.names(in: directory) {
                let disk = MemoryDisk(copying: made.disk)
                disk.disk.fail("read", on: "\(directory)/\(name)", errno: 5)
                let node = try await start(disk)
                // Like the node's `Kernel`, record a member as `lost` only if its data can't become readable again.
                let forGood = node.lost.filter { !$0.mayComeBack }.map(\.uid)
                let log = try await TestLog(on: disk.disk, start: node.start)
                for uid in forGood { await log.write(.serverLost(uid)) }
                await log.seal()
                let again = try await start(MemoryDisk(copying: log.disk))
                #expect(again.servers.count == 2, "server \(number), \(name): lost for good")
            }
        }
    }
}
