import FlotillaWire
import Testing

@testable import FlotillaArchive

@Suite struct ClusterRegisterTests {
    private func nodes(_ names: String...) throws -> Set<NodeName> { Set(try names.map { try NodeName($0) }) }

    @Test func `a cluster that its nodes stop listing is deleted even if another has the same name`() throws {
        var register = ClusterRegister()
        let (a, b) = (try ClusterView.sample(), try ClusterView.sample(id: ClusterID(high: 8, low: 8)))
        _ = register.update([a, b], from: try nodes("n1", "n2", "n3"))
        for _ in 1..<ClusterRegister.missesMax { #expect(register.update([b], from: try nodes("n1", "n3")).isEmpty) }
        #expect(register.isMissed(a.id) && !register.isMissed(b.id))
        // The cluster is listed again, which resets its count of misses.
        _ = register.update([a, b], from: try nodes("n1", "n3"))
        #expect(!register.isMissed(a.id))
        var deleted: [ClusterID] = []
        for _ in 0..<ClusterRegister.missesMax { deleted += register.update([b], from: try nodes("n1", "n3")) }
        #expect(deleted == [a.id])
    }

    @Test func `a cluster is not considered deleted while most of its nodes are down`() throws {
        var register = ClusterRegister()
        _ = register.update([try .sample()], from: try nodes("n1", "n2", "n3"))
        for _ in 0..<(ClusterRegister.missesMax * 3) {
            #expect(register.update([], from: try nodes("n3", "n4", "n5")).isEmpty)
        }
        #expect(!register.isMissed(Shelf.cluster))
    }
}
