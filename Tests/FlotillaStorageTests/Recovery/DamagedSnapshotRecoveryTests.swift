import FlotillaStorage
import FlotillaWire
import Testing

/// A node starts with a damaged snapshot. Its server can vote as long as it knows its members.
@Suite struct DamagedSnapshotRecoveryTests {
    private func recover(_ change: (inout [UInt8]) -> Void) async throws -> RecoveredNode {
        let whole = try await DoctorDisk.make()
        let path = whole.path(in: DoctorDisk.servers(2), "snapshot")
        return try await DoctorDisk.recover(MemoryDisk(copying: whole.changed(path, change).disk))
    }

    @Test(arguments: [true, false])
    func `a server whose snapshot has a damaged or a missing end is kept`(isCut: Bool) async throws {
        let whole = try #require(try await recover { _ in }.servers.last)
        let node = try await recover { bytes in
            if isCut { bytes.removeLast(100) } else { bytes[bytes.count - 6] ^= 1 }
        }
        #expect(node.lost.isEmpty)
        let kept = try #require(node.servers.first { $0.creation.uid == Sample.uid(2) })
        #expect(kept.hardState == whole.hardState && kept.lastApplied == whole.lastApplied)
        #expect(kept.configurations.map(\.configuration) == whole.configurations.map(\.configuration))
    }

    @Test func `a server whose snapshot has damaged metadata is lost`() async throws {
        let node = try await recover { $0[80] ^= 1 }
        #expect(node.lost.map(\.uid) == [Sample.uid(2)] && node.servers.count == 1)
    }
}
