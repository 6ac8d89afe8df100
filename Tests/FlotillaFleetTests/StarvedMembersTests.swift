import FlotillaConsensus
import FlotillaFleet
import FlotillaWire
import Testing

@Suite struct StarvedMembersTests {
    private var starved = StarvedMembers()
    private let node = NodeID(high: 1, low: 1)

    /// Reports a member that has run out of disk space, and returns the leader's next step. The leader has applied
    /// entry 50. The member's node has 100 bytes for a replacement, or 10 bytes if the old member's files are kept.
    private mutating func step(
        _ second: Int, bytes: Int = 80, snapshot: UInt64 = 50, applied: UInt64 = 5, member: UInt64 = 1
    ) -> StarvedMembers.Step {
        let report = StarvationReport(
            member: Stray(cluster: .none, server: ServerUID(high: 1, low: member), term: Term(1)),
            applied: LogIndex(applied), capacity: MemberSize(memoryBytes: 0, diskBytes: 100), spareDiskBytes: 10)
        let leader = StarvedMembers.Leader(
            size: MemberSize(memoryBytes: 0, diskBytes: bytes), applied: LogIndex(50), snapshot: LogIndex(snapshot))
        return starved.step(for: report, from: node, leader: leader, at: at(second))
    }

    @Test mutating func `a member without disk space is replaced only once the data fits and is in a snapshot`() {
        let steps = [step(0, bytes: 101), step(60, bytes: 101), step(61, snapshot: 49), step(62)]
        #expect(steps == [.wait, .wait, .takeSnapshot, .replace])
        #expect([63, 122].map { starved.isFreeingSpace(on: node, at: at($0)) } == [true, false])
    }

    @Test mutating func `a member is not replaced if it makes progress, is up to date, or has enough spare space`() {
        let steps = [
            step(0), step(10, applied: 6), step(20, bytes: 9, applied: 6), step(30, applied: 50), step(90, applied: 50),
        ]
        #expect(steps.allSatisfy { $0 == .wait })
    }

    @Test mutating func `a replacement that also runs out of space is replaced only after further deletions`() {
        let steps = [step(0), step(10), step(20, member: 2), step(30, member: 2), step(40, bytes: 50, member: 2)]
        #expect(steps == [.wait, .replace, .wait, .wait, .replace])
    }
}
