import FlotillaConsensus
import FlotillaWire
import Testing

/// Tests recovery from quorum loss, in which an operator makes one member the only member because the others have
/// failed permanently.
@Suite struct ShrinkingTests {
    private func elected() -> Fleet {
        let fleet = Fleet(3)
        fleet.elect(1)
        fleet.propose(3, at: 1)
        fleet.settle()
        return fleet
    }

    @Test func `after a shrink, the surviving follower becomes the sole leader and commits its whole log`() {
        let fleet = elected()
        fleet.crash(1)
        fleet.crash(2)
        fleet.advance(by: .seconds(5))
        #expect(fleet.leaders.isEmpty)
        let end = fleet[3].lastIndex
        #expect(fleet.shrink(to: 3) == nil)
        fleet.advance(by: .milliseconds(1))
        fleet.settle()
        #expect(fleet.leaders == [3])
        #expect(fleet[3].configuration.members.map(\.uid) == [Fleet.uid(3)])
        #expect(fleet[3].commitIndex == end + 2, "the configuration and the entry that begins its term")
        fleet.propose(2, at: 3)
        fleet.settle()
        #expect(fleet[3].commitIndex == end + 4)
        fleet.crash(3)
        fleet.restart(3)
        fleet.advance(by: .seconds(1))
        fleet.settle()
        #expect(fleet.leaders == [3], "it stays alone over a restart")
    }

    @Test func `after a shrink, the survivor becomes leader only once its writes are durable`() {
        let fleet = elected()
        fleet.crash(1)
        fleet.crash(2)
        fleet.heldDisks = [3]
        let term = fleet[3].term
        #expect(fleet.shrink(to: 3) == nil)
        fleet.advance(by: .seconds(1))
        #expect(fleet.leaders.isEmpty)
        fleet.heldDisks = []
        fleet.sync(3)
        fleet.advance(by: .seconds(1))
        fleet.settle()
        #expect(fleet.leaders == [3] && fleet[3].term > term.next)
    }

    @Test func `a cluster that is being deleted is not shrunk`() {
        let fleet = elected()
        fleet.isolate(1)
        _ = fleet.end(at: 1)
        #expect(fleet.shrink(to: 1) == .ending)
    }
}
