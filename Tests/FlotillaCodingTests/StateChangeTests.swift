import FlotillaCoding
import FlotillaMachine
import FlotillaTesting
import FlotillaWire
import Testing

/// Tests the changes to a state's fields that docs/build/changing-state-machines.md describes, with their rollbacks and
/// common mistakes.
@Suite struct StateChangeTests {
    private struct Till: CodableMachine {
        var total = 0
        var sales = 0
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ cents: Int, at context: ApplyContext, effects: inout Effects) {
            total += cents
            sales += cents.signum()
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { total }
    }

    /// Returns a cluster with a total of 7, in which each member has a snapshot at a different index.
    private func used<Machine: StateMachine>(_ machine: Machine.Type) throws -> TestCluster<Machine>
    where Machine.Command == Int {
        let cluster = try TestCluster(of: machine)
        for (member, cents) in zip(cluster.members, [1, 2, 4]) {
            try cluster.process(cents)
            try cluster.takeSnapshot(on: member)
        }
        return cluster
    }

    // MARK: Adding a field

    /// A version of `Till` that updates a new field for negative amounts, without declaring a new state machine
    /// version.
    private struct Refunding: CodableMachine {
        var total = 0
        var sales = 0
        var refunds = 0
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ cents: Int, at context: ApplyContext, effects: inout Effects) {
            total += cents
            sales += cents.signum()
            if cents < 0 { refunds += 1 }
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { total }
    }

    private struct Counting: CodableMachine {
        static var versions: ClosedRange<MachineVersion> { 0...1 }
        var total = 0
        var sales = 0
        var count = 10
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ cents: Int, at context: ApplyContext, effects: inout Effects) {
            total += cents
            sales += cents.signum()
            if context.machineVersion >= 1 { count += 1 }
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { count }
    }

    @Test func `a new field that keeps its default value can be deployed and rolled back`() throws {
        let new = try used(Till.self).upgrade(to: Refunding.self)
        try new.process(1)
        try new.takeSnapshot()
        #expect(try new.upgrade(to: Till.self).query(Nothing()) == 8)
    }

    @Test func `a rollback that discards the data of a new field is reported`() throws {
        let new = try used(Till.self).upgrade(to: Refunding.self)
        try new.process(-1)
        expectError(naming: "loses the field 'refunds'") { _ = try new.upgrade(to: Till.self) }
    }

    @Test func `an old command that changes a new field needs a version`() throws {
        let old = try used(Till.self)
        try old.process(-1)
        try old.takeSnapshot()
        expectError(naming: "the command -1", "`refunds` is 0 against 1", "Add a version") {
            _ = try old.upgrade(to: Refunding.self)
        }
        let new = try used(Till.self).upgrade(to: Counting.self, checksRollback: true)
        try new.process(1)
        #expect(try new.query(Nothing()) == 11)
    }

    // MARK: Removing a field

    private struct Dropping: CodableMachine {
        static var droppedFields: Set<String> { ["sales"] }
        var total = 0
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ cents: Int, at context: ApplyContext, effects: inout Effects) {
            total += cents
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { total }
    }

    private struct Replacing: CodableMachine {
        static var droppedFields: Set<String> { ["sales"] }
        var total = 0
        var limit = 0
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ cents: Int, at context: ApplyContext, effects: inout Effects) {
            total += cents
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { total }
    }

    private struct Retiring: CodableMachine {
        static var versions: ClosedRange<MachineVersion> { 0...1 }
        var total = 0
        var sales = 0
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ cents: Int, at context: ApplyContext, effects: inout Effects) {
            total += cents
            if context.machineVersion < 1 { sales += cents.signum() }
        }
        mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
            if case .versionChanged(let from, let to) = event, from < 1, to >= 1 { sales = 0 }
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { total }
    }

    private struct Retired: CodableMachine {
        static var versions: ClosedRange<MachineVersion> { 0...1 }
        static var droppedFields: Set<String> { ["sales"] }
        var total = 0
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ cents: Int, at context: ApplyContext, effects: inout Effects) {
            total += cents
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { total }
    }

    @Test func `dropping a field that is in use is reported, unless the change is declared one-way`() throws {
        expectError(naming: "rollback", "`sales` is 3 against 0", "resets the field", "checksRollback: false") {
            _ = try used(Till.self).upgrade(to: Dropping.self)
        }
        #expect(try used(Till.self).upgrade(to: Dropping.self, checksRollback: false).query(Nothing()) == 7)
    }

    @Test func `dropping a used field is reported even if the field is back at its initial value`() throws {
        let old = try TestCluster(of: Till.self)
        for cents in [1, -1] { try old.process(cents) }
        expectError(naming: "`sales` is 1 against 0") { _ = try old.upgrade(to: Dropping.self) }
    }

    @Test func `a snapshot at which the old code would halt is reported`() throws {
        expectError(naming: "halted", "rollback", "'sales'", "'limit'") {
            _ = try used(Till.self).upgrade(to: Replacing.self)
        }
    }

    @Test func `an upgrade that adds a version checks the rollback only on request`() throws {
        #expect(try used(Till.self).upgrade(to: Retired.self).query(Nothing()) == 7)
        expectError(naming: "rollback", "`sales`") {
            _ = try used(Till.self).upgrade(to: Retired.self, checksRollback: true)
        }
    }

    @Test func `a field is removed in two releases that can both be rolled back`() throws {
        let first = try used(Till.self).upgrade(to: Retiring.self, checksRollback: true)
        try first.process(1)
        let second = try first.upgrade(to: Retired.self)
        try second.process(1)
        try second.takeSnapshot(on: 1)
        #expect(try second.upgrade(to: Retiring.self).query(Nothing()) == 9)
    }

    // MARK: Renaming a field or changing its type

    private struct Renamed: CodableMachine {
        enum CodingKeys: String, CodingKey {
            case revenue = "total"
            case sales
        }
        var revenue = 0
        var sales = 0
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ cents: Int, at context: ApplyContext, effects: inout Effects) {
            revenue += cents
            sales += cents.signum()
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { revenue }
    }

    private struct Migrating: CodableMachine {
        static var versions: ClosedRange<MachineVersion> { 0...1 }
        var total = 0
        var sales = 0
        var amounts: [Int] = []
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ cents: Int, at context: ApplyContext, effects: inout Effects) {
            if context.machineVersion >= 1 { amounts.append(cents) } else { total += cents }
            sales += cents.signum()
        }
        mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
            if case .versionChanged(let from, let to) = event, from < 1, to >= 1 { (amounts, total) = ([total], 0) }
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { amounts.reduce(total, +) }
    }

    private struct Last: CodableMachine {
        var last: Int?
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ cents: Int, at context: ApplyContext, effects: inout Effects) {
            last = cents
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { last ?? 0 }
    }

    /// A state machine that migrates a field while decoding a snapshot, which happens before the new version is active.
    private struct Latest: CodableMachine {
        enum Keys: CodingKey { case last, latest }
        static var versions: ClosedRange<MachineVersion> { 0...1 }
        var latest: Int?
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ cents: Int, at context: ApplyContext, effects: inout Effects) {
            latest = cents
        }
        init(from decoder: any Decoder) throws {
            let fields = try decoder.container(keyedBy: Keys.self)
            latest =
                try fields.decodeIfPresent(Int.self, forKey: .latest) ?? fields.decodeIfPresent(Int.self, forKey: .last)
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Int { latest ?? 0 }
    }

    @Test func `a property can be renamed if it keeps its coding key`() throws {
        #expect(try used(Till.self).upgrade(to: Renamed.self).query(Nothing()) == 7)
    }

    @Test func `data moves to a field of another type when the version changes`() throws {
        #expect(try used(Till.self).upgrade(to: Migrating.self, checksRollback: true).query(Nothing()) == 7)
    }

    @Test func `data that an old member would discard during a rolling upgrade is reported`() throws {
        expectError(naming: "rolling upgrade", "`latest`", "versionChanged") {
            _ = try used(Last.self).upgrade(to: Latest.self)
        }
    }
}
