import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Tests joining a store that still lists the joining node as a member, and that is electing a leader. The node's own
/// store has the same name and responds immediately.
@Suite(.timeLimit(.minutes(1)), .realTime) struct JoinSameNameTests {
    @Test func `a node's own store is not mistaken for the store that the node is joining`() async throws {
        let (own, other) = (try await TestNode.start("a"), try await TestNode.start("b"))
        let left = try TestCluster(on: [own])
        own.follow(left.leads(Adder()))
        var joined = try TestCluster(on: [other, own])
        joined.id = ClusterID(high: 9, low: 9)
        let isElecting = Counted(false)
        other.follow { [joined] received in
            switch received {
            // During the election, send no response, like a node that waits for a leader.
            case .request(.locate): return isElecting.value ? [] : [.respond(joined.located(at: other, leader: other))]
            case .request(.changeMembers):
                isElecting.change { $0 = true }
                return [.respond(.error(FlotillaError(.notLeader, "no more")))]
            default: return []
            }
        }
        let store = try await Store.connect(to: own.address, id: left.name)
        // The join must fail, because the other store never elects a leader.
        #expect(await code { try await store.join(other.address, timeout: .seconds(2)) } != nil)
        let changes = own.received.filter { if case .request(.changeMembers) = $0 { true } else { false } }
        #expect(changes.isEmpty, "asked to change its own store: \(changes)")
        let deletions = own.received.filter { if case .request(.controlServer) = $0 { true } else { false } }
        #expect(deletions.isEmpty, "its own store was deleted: \(deletions)")
        await store.shutdown()
        await own.stop()
        await other.stop()
    }
}
