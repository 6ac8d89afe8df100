import FlotillaWire
import Testing

@testable import FlotillaStorage

/// Tests recovery after the write-ahead log has dropped a deleted member's tombstone with `forgetDeletions`.
@Suite struct ForgottenDeletionTests {
    /// The log file that contains the original deletion record still exists at the restart.
    @Test func `a member that is recreated after its tombstone was dropped survives a restart`() async throws {
        let log = try await TestLog()
        await log.write(.serverCreated(Sample.creation(1)))
        await log.write(.serverDeleted(Sample.uid(1), Sample.clusterID, index: 9, term: 3))
        log.log.forgetDeletions([Sample.uid(1)])
        await log.write(.serverCreated(Sample.creation(1)), Sample.entries(1, 1...3, term: 1))
        #expect(log.notices.flatMap { $0 }.contains(.entries(Sample.uid(1), epoch: .zero, through: 3, term: 1)))
        #expect(try await recover(log.disk).values.servers.map(\.last) == [3])
    }
}
