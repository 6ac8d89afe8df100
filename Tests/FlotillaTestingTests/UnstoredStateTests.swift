import FlotillaCoding
import FlotillaMachine
import FlotillaTesting
import FlotillaWire
import Testing

private struct Till: CodableMachine {
    struct Day: Codable {
        enum CodingKeys: CodingKey { case revenue }
        var revenue = 0
        var sales: [Int] = []
    }

    enum CodingKeys: CodingKey { case days }
    static let cachedFields: Set<String> = ["lastSale"]
    var days: [String: Day] = [:]
    var lastSale = 0

    init(configuration: MachineConfiguration) {}

    mutating func apply(_ cents: Int, at context: ApplyContext, effects: inout Effects) {
        days["monday", default: Day()].revenue += cents
        lastSale = cents
        if cents > 100 { days["monday"]?.sales.append(cents) }
    }

    func answer(_ query: Nothing, at context: QueryContext) -> Int { 0 }
}

@Suite struct UnstoredStateTests {
    private func failure(selling cents: Int, strict: Bool) throws -> String? {
        let till = try TestCluster(of: Till.self, strict: strict)
        do {
            try till.process(cents)
            try till.takeSnapshot()
        } catch { return error.message }
        return nil
    }

    @Test func `a strict cluster names a nested property that snapshots omit`() throws {
        let message = try #require(try failure(selling: 500, strict: true))
        #expect(message.contains("`days.sales`") && message.contains(#"Set<String> = ["sales"]"#))
    }

    @Test func `a declared cache is accepted, and a cluster is strict by default`() throws {
        #expect(try failure(selling: 5, strict: true) == nil)
        let till = try TestCluster(of: Till.self)
        #expect(throws: FlotillaError.self) { for _ in 0..<2 { try till.process(500) } }
    }

    @Test func `a cluster that is not strict applies commands, and fails snapshots as a node does`() throws {
        let till = try TestCluster(of: Till.self, strict: false)
        for _ in 0..<2 { try till.process(500) }
        #expect(try failure(selling: 500, strict: false)?.contains("`days.sales`") == true)
    }
}
