import FlotillaSimulation
import FlotillaWire
import Testing

@Suite("The mutual exclusion check for locks")
struct LockHoldsTests {
    @Test func `sessions may hold the same lock in sequence, and different locks at the same time`() throws {
        let holds = LockHolds()
        try holds.note("a", heldBy: 1, from: 5, through: 5)
        try holds.note("a", heldBy: 1, from: 5, through: 9)
        try holds.note("a", heldBy: 2, from: 10, through: 12)
        try holds.note("b", heldBy: 2, from: 6, through: 12)
        try holds.note("a", heldBy: 1, from: 13, through: 20)
    }

    @Test(arguments: [(5, 9), (9, 9), (3, 5), (1, 20), (7, 8)] as [(UInt64, UInt64)])
    func `two sessions that hold a lock at the same log index are a violation`(_ first: UInt64, _ last: UInt64) throws {
        let holds = LockHolds()
        try holds.note("a", heldBy: 1, from: 5, through: 5)
        try holds.note("a", heldBy: 1, from: 5, through: 9)
        let violation = #expect(throws: Violation.self) {
            try holds.note("a", heldBy: 2, from: LogIndex(first), through: LogIndex(last))
        }
        #expect(violation?.rule == .mutualExclusion)
    }
}
