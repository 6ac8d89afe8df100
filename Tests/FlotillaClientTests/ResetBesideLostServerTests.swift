import FlotillaClient
import FlotillaTestNode
import FlotillaWire
import TestSupport
import Testing

/// Tests `Store.reset` on a node that also has a member of an earlier store with the same name in the `lost` state. The
/// first delete request removes only the lost member, and the second removes the running member.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct ResetBesideLostServerTests {
    @Test(arguments: [false, true])
    func `one reset deletes the store, even if the node also has a lost member`(hasLostServer: Bool) async throws {
        let node = try await TestNode.start("a")
        let cluster = try TestCluster(on: [node])
        let leads = cluster.leads(Adder())
        let needed = hasLostServer ? 2 : 1
        let deletions = Counted(0)
        node.follow { received in
            switch received {
            case .request(.controlServer(_, .delete, _)):
                deletions.change { $0 += 1 }
                return [.respond(.done)]
            case .request(.locate) where deletions.value >= needed:
                return [.respond(.error(FlotillaError(.unknownCluster, "it is deleted")))]
            default: return leads(received)
            }
        }
        let store = try await Store.connect(to: node.address, id: cluster.name)
        let failure = await code { try await store.reset(timeout: .seconds(20)) }
        #expect(failure == nil)
        #expect(deletions.value == needed)
        await store.shutdown()
        await node.stop()
    }
}
