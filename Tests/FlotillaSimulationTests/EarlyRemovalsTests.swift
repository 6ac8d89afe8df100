import FlotillaSimulation
import FlotillaStorage
import FlotillaWire
import Testing

@Suite struct EarlyRemovalsTests {
    private let uid = ServerUID(high: 1, low: 1)
    private var deletion: WALRecord { .serverDeleted(uid, .none, index: .zero, term: .zero) }

    @Test func `a member removed on a full disk may be lost only until its deletion is durable`() {
        var removals = EarlyRemovals()
        removals.submitted([deletion])
        removals.removesFiles(of: uid, isDiskFull: true)
        #expect(removals.mayBeLost(uid))
        removals.becameDurable([.serverDeleted(uid)])
        #expect(!removals.mayBeLost(uid))
        removals.removesFiles(of: uid, isDiskFull: true)
        #expect(!removals.mayBeLost(uid))
    }

    @Test func `a member must not be lost if it was not deleted, or if the disk was not full`() {
        var removals = EarlyRemovals()
        removals.removesFiles(of: uid, isDiskFull: true)
        #expect(!removals.mayBeLost(uid))
        removals.submitted([deletion])
        removals.removesFiles(of: uid, isDiskFull: false)
        #expect(!removals.mayBeLost(uid))
    }
}
