import FlotillaCoding
import FlotillaMachine
import FlotillaTesting
import FlotillaWire
import Testing

/// Tests fields that exist in one release of a state machine but not in another.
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

    @Test func `old code rejects a query with an unknown field instead of ignoring the field`() throws {
        let cluster = try TestCluster(of: Filters.self)
        _ = try cluster.upgrade(to: Notes.self)
        #expect(try cluster.query(.count(limit: 1, customer: nil)) == 0)
        expectError(naming: "malformed", "'customer'") { _ = try cluster.query(.count(limit: 1, customer: "anna")) }
    }

    @Test(arguments: [false, true]) func `an upgrade that loses an undeclared field fails`(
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

    @Test func `a constant that is encoded but never decoded is not reported as an unknown field`() throws {
        #expect(try TestCluster(of: Constants.self).upgrade(to: Constants.self).query(Constants.Label()) == "plain")
    }
}
