import FlotillaCoding
import FlotillaMachine
import FlotillaTesting
import FlotillaWire
import Testing

/// Fields that one release of a machine has, and another has not.
@Suite struct UnknownFieldsTests {
    private struct Notes: CodableMachine {
        struct Order: Codable { var note: String? }
        enum Query: FlotillaCodable { case count(limit: Int) }
        var orders: [Order] = []
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ note: String, at context: ApplyContext, effects: inout Effects) {
            orders.append(Order(note: note))
        }
        func answer(_ query: Query, at context: QueryContext) -> Int { orders.count }
    }

    private struct Remarks: CodableMachine {
        struct Order: Codable { var remark: String? }
        var orders: [Order] = []
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ note: String, at context: ApplyContext, effects: inout Effects) {
            orders.append(Order(remark: note))
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { 0 }
    }

    private struct Filters: CodableMachine {
        struct Order: Codable {}
        enum Query: FlotillaCodable { case count(limit: Int, customer: String?) }
        static var droppedFields: Set<String> { ["note"] }
        var orders: [Order] = []
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ note: String, at context: ApplyContext, effects: inout Effects) { orders.append(Order()) }
        func answer(_ query: Query, at context: QueryContext) -> Int { orders.count }
    }

    private struct Constants: CodableMachine {
        struct Label: FlotillaCodable {
            enum CodingKeys: CodingKey { case kind }
            let kind = "plain"
        }
        var label = Label()
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Int, at context: ApplyContext, effects: inout Effects) {}
        func answer(_ query: Label, at context: QueryContext) -> String { query.kind }
    }

    @Test func `old code refuses a query with a filter that it would ignore`() throws {
        let cluster = try TestCluster(of: Filters.self)
        _ = try cluster.upgrade(to: Notes.self)
        #expect(try cluster.query(.count(limit: 1, customer: nil)) == 0)
        expectError(naming: "malformed", "'customer'") { _ = try cluster.query(.count(limit: 1, customer: "anna")) }
    }

    @Test(arguments: [false, true]) func `a lost field fails an upgrade until it is declared`(
        takesSnapshot: Bool
    ) throws {
        func old() throws -> TestCluster<Notes> {
            let cluster = try TestCluster(of: Notes.self)
            try cluster.process("paid")
            if takesSnapshot { try cluster.takeSnapshot() }
            return cluster
        }
        expectError(naming: "'note' at orders.0", "droppedFields") { _ = try old().upgrade(to: Remarks.self) }
        #expect(try old().upgrade(to: Filters.self).query(.count(limit: 1, customer: nil)) == 1)
    }

    @Test func `a constant that a type writes and never reads is not unknown`() throws {
        #expect(try TestCluster(of: Constants.self).upgrade(to: Constants.self).query(Constants.Label()) == "plain")
    }
}
