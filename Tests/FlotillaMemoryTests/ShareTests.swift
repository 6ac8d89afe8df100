import FlotillaMemory
import Testing

@Suite struct ShareTests {
    @Test func `only small holders may use the reserved capacity, and the total never exceeds the limit`() {
        var share = Share(limit: 3_200)
        #expect(share.admits(3_100, for: 0) && !share.admits(3_101, for: 0))
        share.charge(2_400, to: 0)
        share.charge(700, to: 5)
        #expect(!share.admits(1, for: 0) && !share.admits(1, for: 5))
        #expect(share.admits(100, for: 9) && !share.admits(101, for: 9))
        share.release(700, of: 5)
        #expect(share.admits(700, for: 0) && share.used == 2_400 && share[5] == 0)
    }
}
