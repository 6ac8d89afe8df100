import FlotillaCoding
import FlotillaMachine
import FlotillaTesting
import FlotillaWire
import Foundation
import HashTreeCollections
import Testing

/// Tests that `TestCluster` detects non-deterministic state machines, whose members would diverge.
@Suite struct DeterminismTests {
    private struct AnySeat: CodableMachine {
        var free = Set(1...100)
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ guest: String, at context: ApplyContext, effects: inout Effects) -> Int? {
            free.popFirst()
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { 0 }
    }

    private struct Orders: CodableMachine {
        struct Order: Codable { var id = UUID() }
        var orders: [String: Order] = [:]
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ name: String, at context: ApplyContext, effects: inout Effects) { orders[name] = Order() }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { 0 }
    }

    private struct Salted: CodableMachine {
        var salt = UInt64.random(in: 0 ... .max)
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Int, at context: ApplyContext, effects: inout Effects) {}
        func answer(_ query: Nothing, at context: QueryContext) -> Int { 0 }
    }

    private struct Forgetful: CodableMachine {
        enum CodingKeys: CodingKey { case sum }
        var sum = 0
        var lastNumber = 0
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ step: Int, at context: ApplyContext, effects: inout Effects) -> Int {
            lastNumber += step
            return lastNumber
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { 0 }
    }

    private struct Padded: CodableMachine {
        var padding = [UInt8](repeating: 0, count: 1 << 20)
        var id: UUID?
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Int, at context: ApplyContext, effects: inout Effects) { id = UUID() }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { 0 }
    }

    private struct Huge: CodableMachine {
        var sum: Int128?
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Int, at context: ApplyContext, effects: inout Effects) { sum = 1 }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { 0 }
    }

    private struct Large: CodableMachine {
        var dates: TreeDictionary<UInt64, Date> = [:]
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ key: UInt64, at context: ApplyContext, effects: inout Effects) {
            dates[key] = context.time.date
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { dates.count }
    }

    @Test(arguments: [1, 3]) func `a dependency on the order of a set is detected`(members: Int) throws {
        let hall = try TestCluster(of: AnySeat.self, members: members)
        expectError(naming: "the command \"guest ", "replies", "`free[") {
            for number in 1...50 { try hall.process("guest \(number)") }
        }
    }

    @Test func `a random value in the state is detected, and the error names the command`() throws {
        let shop = try TestCluster(of: Orders.self)
        expectError(naming: "the command \"anna\"", "`orders[\"anna\"].id`") { try shop.process("anna") }
        shop.comparesMembers = false
        try shop.process("ben")
    }

    @Test func `a random initial state is detected`() throws {
        expectError(naming: "init(configuration:)", "`salt`") { try TestCluster(of: Salted.self).process(1) }
    }

    @Test func `a field that snapshots omit is detected without a restart`() throws {
        let cluster = try TestCluster(of: Forgetful.self)
        try cluster.process(1)
        expectError(naming: "snapshot", "`lastNumber` is 1 against 0") { try cluster.process(1) }
    }

    @Test func `divergence in a large state is detected when a snapshot is taken`() throws {
        let cluster = try TestCluster(of: Padded.self)
        try cluster.process(1)
        expectError(naming: "`id`") { try cluster.takeSnapshot() }
    }

    @Test func `a state that cannot be encoded in a snapshot is detected`() throws {
        expectError(naming: "snapshot", "Int128") { try TestCluster(of: Huge.self).process(1) }
    }

    @Test func `a state with a TreeDictionary and the leader's date is deterministic`() throws {
        let cluster = try TestCluster(of: Large.self)
        for key in 1...50 as ClosedRange<UInt64> { try cluster.process(key) }
        try cluster.takeSnapshot()
        #expect(try cluster.upgrade(to: Large.self).query(Nothing()) == 50)
    }

    @Test func `TreeDictionary and TreeSet have the same encoding as Dictionary and Set`() {
        struct Box<Value: Codable & Sendable>: FlotillaCodable { var value: Value }
        let pairs = Dictionary(uniqueKeysWithValues: (1...100).map { (UInt64($0), $0) })
        #expect(bytes(of: Box(value: TreeDictionary(uniqueKeysWithValues: pairs))) == bytes(of: Box(value: pairs)))
        #expect(bytes(of: Box(value: TreeSet(1...100))) == bytes(of: Box(value: Set(1...100))))
    }

    private struct Shared: CodableMachine {
        /// A mutable class in the state, which is the bug under test. `@unchecked Sendable` only makes the bug compile.
        final class Account: Codable, @unchecked Sendable { var balance = 0 }
        var account = Account()
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ amount: Int, at context: ApplyContext, effects: inout Effects) {
            account.balance += amount
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { 0 }
    }

    @Test func `a mutable class instance in the state is detected`() throws {
        expectError(naming: "`account.balance`", "class") { try TestCluster(of: Shared.self).process(1) }
    }
}
