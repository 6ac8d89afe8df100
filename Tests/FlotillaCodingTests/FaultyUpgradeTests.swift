import FlotillaCoding
import FlotillaMachine
import FlotillaTesting
import FlotillaWire
import Testing

/// Tests that `TestCluster.upgrade` detects state machine changes that are incompatible with the old code's logs and
/// snapshots.
@Suite struct FaultyUpgradeTests {
    private struct Till: CodableMachine {
        enum Command: FlotillaCodable { case pay(String, amount: Int) }
        var balance = 0
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) {
            if case .pay(_, let amount) = command { balance += amount }
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { balance }
    }

    /// A version of `Till` whose command has a new first value, which shifts the position of the unlabelled value.
    private struct ShiftedTill: CodableMachine {
        enum Command: FlotillaCodable { case pay(branch: String?, String, amount: Int) }
        static var versions: ClosedRange<MachineVersion> { 0...1 }
        var balance = 0
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) {
            if case .pay(_, _, let amount) = command { balance += amount }
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { balance }
    }

    /// A version of `Till` that renames the field `balance` to `total`.
    private struct RenamedTill: CodableMachine {
        var total = 0
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Till.Command, at context: ApplyContext, effects: inout Effects) {}
        func answer(_ query: Nothing, at context: QueryContext) -> Int { total }
    }

    /// A version of `Till` that deducts a fee from each payment without declaring a new state machine version.
    private struct GreedyTill: CodableMachine {
        var balance = 0
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Till.Command, at context: ApplyContext, effects: inout Effects) {
            if case .pay(_, let amount) = command { balance += amount - 1 }
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { 0 }
    }

    /// A version of `Till` with a new optional field whose initial value is not `nil`.
    private struct TaggedTill: CodableMachine {
        var balance = 0
        var tags: [String]? = []
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Till.Command, at context: ApplyContext, effects: inout Effects) {
            if case .pay(_, let amount) = command { balance += amount }
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { 0 }
    }

    private struct Echo: CodableMachine {

        init(configuration: MachineConfiguration) {}
        mutating func apply(_ number: Int, at context: ApplyContext, effects: inout Effects) -> Int { number }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { 0 }
    }

    private struct LoudEcho: CodableMachine {

        init(configuration: MachineConfiguration) {}
        mutating func apply(_ number: Int, at context: ApplyContext, effects: inout Effects) -> Int { 2 * number }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { 0 }
    }

    private func paid() throws -> TestCluster<Till> {
        let cluster = try TestCluster(of: Till.self)
        try cluster.process(.pay("anna", amount: 1_000))
        return cluster
    }

    @Test func `an incompatible command type halts the member instead of losing data`() throws {
        let cluster = try paid()
        let error = try #require(throws: FlotillaError.self) { try cluster.upgrade(to: ShiftedTill.self) }
        #expect(error.code == .halted)
        #expect(["ShiftedTill.Command", "_1", "new case"].allSatisfy { error.message.contains($0) }, "\(error)")
        #expect(try cluster.upgrade(to: Till.self).query(Nothing()) == 1_000)
    }

    @Test func `an incompatible command type works once a snapshot has replaced the old commands`() throws {
        let cluster = try paid()
        try cluster.takeSnapshot()
        let next = try cluster.upgrade(to: ShiftedTill.self)
        try next.process(.pay(branch: "east", "ben", amount: 1))
        #expect(try next.query(Nothing()) == 1_001)
    }

    @Test func `a renamed field of the state halts the member, and the error says to keep its coding key`() throws {
        let cluster = try paid()
        try cluster.takeSnapshot()
        let error = try #require(throws: FlotillaError.self) { try cluster.upgrade(to: RenamedTill.self) }
        #expect(error.code == .halted)
        #expect(["'balance'", "'total'", "CodingKeys"].allSatisfy { error.message.contains($0) }, "\(error)")
        #expect(error.message.ranges(of: ".snap").count == 1 && !error.message.contains("files can't be read"))
    }

    @Test func `a renamed field is detected even if the test has taken no snapshot`() throws {
        expectError(naming: "halted", "'total'") { _ = try paid().upgrade(to: RenamedTill.self) }
    }

    @Test func `an upgrade that changes a command's behaviour without a new version is reported`() throws {
        expectError(naming: "pay(", "`balance` is 1000 against 999", "version") {
            _ = try paid().upgrade(to: GreedyTill.self)
        }
    }

    @Test func `a new optional field that does not start as nil is detected after a snapshot`() throws {
        let cluster = try paid()
        try cluster.takeSnapshot()
        expectError(naming: "`tags`", "start as nil") { _ = try cluster.upgrade(to: TaggedTill.self) }
    }

    @Test func `an upgrade that changes the reply to an old command is detected`() throws {
        let cluster = try TestCluster(of: Echo.self)
        try cluster.process(2)
        expectError(naming: "replies (2 against 4)") { _ = try cluster.upgrade(to: LoudEcho.self) }
    }

    private struct Converting: CodableMachine {
        static var versions: ClosedRange<MachineVersion> { 0...1 }
        var sum: Int?
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ step: Int, at context: ApplyContext, effects: inout Effects) { sum? += step }
        mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) { sum = 0 }
        func answer(_ query: Nothing, at context: QueryContext) -> Int? { sum }
    }

    private struct Converted: CodableMachine {
        static var versions: ClosedRange<MachineVersion> { 1...1 }
        var sum: Int?
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ step: Int, at context: ApplyContext, effects: inout Effects) { sum = (sum ?? 0) + step }
        func answer(_ query: Nothing, at context: QueryContext) -> Int? { sum }
    }

    private struct Doubling: CodableMachine {
        static var versions: ClosedRange<MachineVersion> { 1...1 }
        var sum: Int?
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ step: Int, at context: ApplyContext, effects: inout Effects) {
            sum = (sum ?? 0) + 2 * step
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int? { sum }
    }

    @Test func `code that drops an old version is checked against the log from the next version on`() throws {
        let cluster = try TestCluster(of: Converting.self)
        try cluster.takeSnapshot()
        try cluster.process(3)
        #expect(try cluster.upgrade(to: Converted.self).query(Nothing()) == 3)
        _ = try cluster.upgrade(to: Converting.self)
        expectError(naming: "the command 3", "`sum` is 3 against 6") { _ = try cluster.upgrade(to: Doubling.self) }
    }
}
