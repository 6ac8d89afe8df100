import FlotillaClient
import FlotillaMachines
import FlotillaTestNode
import FlotillaWire
import Synchronization
import TestSupport
import Testing

@testable import FlotillaArchive

@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct RestoredMembersTests {
    /// The restored cluster has voters on n1 and n2, and needs a third voter on n3. An operator is concurrently moving
    /// the member on n2 to the node with the index `target`.
    @Test(arguments: [(2, ["n1", "n2", "n3"]), (3, ["n1", "n2", "n4"])])
    func `the two members of a move count as one voter`(target: Int, expected: [String]) async throws {
        var nodes: [TestNode] = []
        for name in ["n1", "n2", "n3", "n4"] { nodes.append(try await TestNode.start(name)) }
        let cluster = try TestCluster("back", on: nodes)
        let (all, leads) = (cluster.configuration.members, cluster.leads(KeyValue()))
        var moving = ClusterConfiguration(members: [all[0], all[1], all[target]])
        (moving.formatLevel, moving.move) = (.healing, .init(old: all[1].uid, new: all[target].uid))
        let state = Mutex((configuration: moving, lists: 0))
        nodes[0].follow { received in
            state.withLock { state in
                switch received {
                case .request(.members):
                    state.lists += 1
                    if state.lists == 5 { state.configuration = state.configuration.removing(all[1].uid) }
                    let indexes = state.configuration.members.map { _ in LogIndex.zero }
                    let list = MemberList(
                        leader: all[0].id, term: 1, configuration: state.configuration, matched: indexes, next: indexes,
                        initial: [], isUp: indexes.map { _ in true })
                    return [.respond(.memberList(list))]
                case .request(.changeMembers(_, .add(let node, _), _, _)):
                    guard let new = all.first(where: { $0.id.node == node }), state.configuration.member(new.uid) == nil
                    else { return [.respond(.error(FlotillaError(.alreadyMember, "it is there")))] }
                    state.configuration.members.append(new)
                    return [.respond(.memberChanged(.init(member: new.uid, index: 1, term: 1, leader: all[0].id)))]
                default: return leads(received)
                }
            }
        }
        let client = try await FlotillaClient.connect(to: [nodes[0].address])
        let members = RestoredMembers(
            client: client, name: cluster.name, cluster: cluster.id, step: { _ in }, report: { _ in })
        let voters = try await members.complete(on: nodes.prefix(3).map(\.name))
        let size = state.withLock { $0.configuration.size }
        #expect(size == 3)
        #expect(voters.map(\.description) == expected)
        await client.shutdown()
        for node in nodes { await node.stop() }
    }

    @Test func `a lagging member of the replaced cluster is not taken for a later cluster`() async throws {
        let node = try await TestNode.start("n1")
        let old = try TestCluster("back", on: [node])
        var new = old
        new.id = ClusterID(high: 9, low: 9)
        let (stale, current) = (old.leads(KeyValue()), new.leads(KeyValue()))
        let lookups = Mutex(0)
        node.follow { received in
            if case .request(.locate) = received { lookups.withLock { $0 += 1 } }
            return lookups.withLock { $0 } < 5 ? stale(received) : current(received)
        }
        let client = try await FlotillaClient.connect(to: [node.address])
        let members = RestoredMembers(
            client: client, name: new.name, cluster: new.id, replaced: old.id, step: { _ in }, report: { _ in })
        #expect(try await members.complete(on: [node.name]) == [node.name])
        #expect(lookups.withLock { $0 } >= 5)
        await client.shutdown()
        await node.stop()
    }

    @Test func `a restore fails if another cluster has taken its name`() async throws {
        let node = try await TestNode.start("n1")
        let cluster = try TestCluster("back", on: [node])
        node.follow(cluster.leads(KeyValue()))
        let client = try await FlotillaClient.connect(to: [node.address])
        let members = RestoredMembers(
            client: client, name: cluster.name, cluster: ClusterID(high: 9, low: 9), step: { _ in }, report: { _ in })
        let failure = await #expect(throws: RestoreFailure.self) { try await members.complete(on: [node.name]) }
        #expect((failure?.cause as? FlotillaError)?.code == .deleted)
        await client.shutdown()
        await node.stop()
    }
}
