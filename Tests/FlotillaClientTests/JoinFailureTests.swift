import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Tests `Store.join` when the response to one of its steps is lost or outdated. The joining node must always end up
/// with a store.
@Suite(.timeLimit(.minutes(1)), .realTime) struct JoinFailureTests {
    /// Makes node `a` join the store of node `b`, and drops the response to the deletion of `a`'s own store.
    ///
    /// - Parameters:
    ///   - friends: The other nodes that host a member of `a`'s store.
    ///   - isDeleted: Whether the deletion took effect despite the lost response. If so, node `a` immediately hosts a
    ///     member of `b`'s store.
    /// - Returns: Whether node `a` starts a new store afterwards.
    private func startsAnew(friends: [TestNode], isDeleted: Bool) async throws -> Bool {
        let (own, other) = (try await TestNode.start("a"), try await TestNode.start("b"))
        let left = try TestCluster(on: [own] + friends)
        var there = try TestCluster(on: [other])
        there.id = ClusterID(high: 9, low: 9)
        var joined = try TestCluster(on: [other, own])
        joined.id = there.id
        other.follow(there.leads(Adder()))
        let leads = left.leads(Adder())
        let deletions = Counted(0)
        own.follow { [joined] received in
            switch received {
            case .request(.controlServer(_, .delete, _)):
                deletions.change { $0 += 1 }
                return deletions.value == 1 ? [.close] : [.respond(.done)]
            case .request(.controlServer(_, .start, _)):
                return [.respond(.error(FlotillaError(.unknownServer, "it is deleted")))]
            case .request(.locate) where isDeleted && deletions.value > 0:
                return [.respond(joined.located(at: own, leader: other))]
            default: return leads(received)
            }
        }
        let store = try await Store.connect(to: own.address, id: left.name)
        let failure = await code { try await store.join(other.address, timeout: .seconds(20)) }
        #expect(failure == .outcomeUnknown)
        let isStarted = own.received.contains { if case .request(.startCluster) = $0 { true } else { false } }
        await store.shutdown()
        for node in [own, other] + friends { await node.stop() }
        return isStarted
    }

    @Test func `a failed join does not mistake a member of the other store for the node's own store`() async throws {
        let isStarted = try await startsAnew(friends: [], isDeleted: true)
        #expect(isStarted, "the node has lost its store, and is no member of the other")
    }

    @Test func `a node that has left its store starts a new store if the join fails`() async throws {
        let friend = try await TestNode.start("c")
        let isStarted = try await startsAnew(friends: [friend], isDeleted: false)
        #expect(isStarted, "the node is a member of neither store")
    }

    @Test func `joining again deletes no data even if the contacted node has an outdated member list`() async throws {
        let (own, other) = (try await TestNode.start("a"), try await TestNode.start("b"))
        let cluster = try TestCluster(on: [other, own])
        let before = try TestCluster(on: [other])
        let (leads, follows) = (cluster.leads(Adder()), cluster.leads(Adder(), on: own))
        other.follow { received in
            guard case .request(.locate) = received else { return leads(received) }
            return [.respond(before.located(at: other, leader: other))]
        }
        own.follow { received in
            guard case .request(.locate) = received else { return follows(received) }
            return [.respond(cluster.located(at: own, leader: other))]
        }
        let store = try await Store.connect(to: own.address, id: cluster.name)
        try await store.join(other.address, timeout: .seconds(20))
        let deletions = own.received.filter { if case .request(.controlServer) = $0 { true } else { false } }
        #expect(deletions.isEmpty)
        await store.shutdown()
        await own.stop()
        await other.stop()
    }

    /// The other node discards its own store during the join, and becomes a member of this node's store.
    @Test func `a node does not leave the store that the other node has just joined`() async throws {
        let (own, other) = (try await TestNode.start("a"), try await TestNode.start("b"))
        let (before, shared) = (try TestCluster(on: [own]), try TestCluster(on: [own, other]))
        var there = try TestCluster(on: [other])
        there.id = ClusterID(high: 9, low: 9)
        let (alone, together, apart) = (before.leads(Adder()), shared.leads(Adder()), there.leads(Adder()))
        let hasJoined = Counted(false)
        own.follow { hasJoined.value ? together($0) : alone($0) }
        other.follow { received in
            guard case .request(.changeMembers(_, .add, _, _)) = received else {
                return hasJoined.value ? together(received) : apart(received)
            }
            hasJoined.change { $0 = true }
            return [.respond(.error(FlotillaError(.alreadyMember, "it is its own store")))]
        }
        let store = try await Store.connect(to: own.address, id: before.name)
        let failure = await code { try await store.join(other.address, timeout: .seconds(20)) }
        #expect(failure == nil)
        let removals = (own.received + other.received).filter {
            if case .request(.changeMembers(_, .remove, _, _)) = $0 { true } else { false }
        }
        #expect(removals.isEmpty)
        await store.shutdown()
        await own.stop()
        await other.stop()
    }

    @Test func `a join removes the new member again if the response to adding it was lost`() async throws {
        let (own, other) = (try await TestNode.start("a"), try await TestNode.start("b"))
        let left = try TestCluster(on: [own])
        own.follow(left.leads(Adder()))
        var there = try TestCluster(on: [other])
        there.id = ClusterID(high: 9, low: 9)
        let leads = there.leads(Adder())
        other.follow { received in
            if case .request(.changeMembers(_, .add, _, _)) = received { return [.close] }
            return leads(received)
        }
        let store = try await Store.connect(to: own.address, id: left.name)
        let failure = await code { try await store.join(other.address, timeout: .seconds(1)) }
        #expect(failure == .outcomeUnknown)
        let isRemoved = other.received.contains {
            if case .request(.changeMembers(_, .remove, _, _)) = $0 { true } else { false }
        }
        #expect(isRemoved, "the other store keeps a member that never starts")
        await store.shutdown()
        await own.stop()
        await other.stop()
    }
}
