import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaSimulation

@Suite struct DurableLogsTests {
    /// A member can install a snapshot, acknowledge the snapshot and be deleted in one turn of the event loop.
    @Test func `a snapshot covers entries before its record in the write-ahead log is durable`() {
        let uid = DiskLogLife.uid
        var logs = DurableLogs()
        logs.handedOver([DiskLogLife.creation])
        #expect(logs.snapshot(of: uid) == .zero)
        logs.handedOver([.snapshotFloor(uid, LogIndex(6), Term(1)), .snapshotFloor(uid, LogIndex(4), Term(1))])
        #expect(logs.snapshot(of: uid) == LogIndex(6))
    }
}
