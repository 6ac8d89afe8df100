import Testing

@testable import FlotillaSQS

@Suite struct SharedLimitTests {
    private func exhaust(_ limit: SharedLimit, by name: String) throws -> Int {
        let tenant = try #require(TenantName(name))
        return (0..<100).count { _ in limit.reserve(1, for: tenant) }
    }

    @Test func `a single tenant can have everything`() throws {
        #expect(try exhaust(SharedLimit(64) { false }, by: "a") == 64)
    }

    @Test func `greedy tenants leave something for the next tenant`() throws {
        let limit = SharedLimit(64) { true }
        #expect(try ["a", "b", "c"].map { try exhaust(limit, by: $0) } == [32, 16, 8])
        limit.release(32, of: try #require(TenantName("a")))
        #expect(limit.used == 24)
        #expect(try exhaust(limit, by: "c") == 16)
    }
}
