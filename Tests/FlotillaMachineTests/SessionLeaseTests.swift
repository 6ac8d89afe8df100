import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@Suite struct SessionLeaseTests {
    @Test func `a snapshot preserves session leases and adds no bytes for a session without a lease`() throws {
        var (plain, table) = (SessionTable(), SessionTable())
        plain.register(3)
        table.register(3)
        table.register(5, leaseMilliseconds: 2_500)
        table.register(7)
        var restored = SessionTable()
        for piece in table.encodedPieces() { try restored.restore(piece) }
        #expect([3, 5, 7].map(restored.lease) == [nil, .milliseconds(2_500), nil])
        #expect(restored.encodedPieces() == table.encodedPieces())
        #expect(plain.encodedPieces().map(\.readableBytes) == [8 + 2 + 8 + 4])
    }
}
