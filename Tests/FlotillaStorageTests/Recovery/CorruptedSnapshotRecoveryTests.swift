import FlotillaStorage
import FlotillaWire
import Testing

/// Tests starting a node with a corrupted snapshot. The affected member can still vote if the snapshot's metadata,
/// which contains the cluster configuration, is readable.
@Suite struct CorruptedSnapshotRecoveryTests {
    private func recover(_ change: (inout [UInt8]) -> Void) async throws -> RecoveredNode {
        let whole = try await DoctorDisk.make()
        let path = whole.path(in: DoctorDisk.servers(2), "snapshot")
        return try await DoctorDisk.recover(MemoryDisk(copying: whole.changed(path, change).disk))
    }

    @Test(arguments: [true, false])
    func `a member is kept if its snapshot's end block is corrupted or missing`(isCut: Bool) async throws {
        let whole = try #require(try await recover { _ in }.servers.last)
        let node = try await recover { bytes in
            if isCut { bytes.removeLast(100) } else { bytes[bytes.count - 6] ^= 1 }
        }
        #expect(node.lost.isEmpty)
        let kept = try #require(node.servers.first { $0.creation.uid == Sample.uid(2) })
        #expect(kept.hardState == whole.hardState && kept.lastApplied == whole.lastApplied)
        #expect(kept.configurations.map(\.configuration) == whole.configurations.map(\.configuration))
    }

    @Test func `a member is reported as lost if its snapshot's metadata is corrupted`() async throws {
        let node = try await recover { $0[80] ^= 1 }
        #expect(node.lost.map(\.uid) == [Sample.uid(2)] && node.servers.count == 1)
    }
}
