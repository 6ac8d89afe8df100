import FlotillaCoding
import FlotillaMachine
import FlotillaTesting
import FlotillaWire
import HashTreeCollections
import Testing

/// Tests the timers that a leader derives from a state machine's `deadlines` property.
@Suite struct DeadlinesTests {
    /// A state machine with deadlines that overrides `entered(_:effects:)` and sets no timers there.
    private struct Holds: CodableMachine {
        enum Command: FlotillaCodable {
            case hold(String, seconds: Int, setsTimer: Bool)
            case drop(String)
        }
        var deadlines: [String: LeaderTime] = [:]
        var fired: [String] = []
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) {
            switch command {
            case .hold(let name, let seconds, let setsTimer):
                deadlines[name] = context.time + .seconds(seconds)
                if setsTimer { effects.setTimer(name, at: context.time + .seconds(seconds)) }
            case .drop(let name): deadlines[name] = nil
            }
        }
        mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
            guard case .timeout(let name) = event else { return }
            fired.append(name)
            deadlines[name] = nil
        }
        func entered(_ role: MachineRole, effects: inout Effects) {}
        func answer(_ query: Nothing, at context: QueryContext) -> [String] { fired }
    }

    @Test func `a new leader sets timers for deadlines even if the state machine overrides entered`() throws {
        let cluster = try TestCluster(of: Holds.self)
        try cluster.process(.hold("a", seconds: 30, setsTimer: true))
        cluster.stop(try cluster.leader)
        try cluster.advance(by: .seconds(40))
        #expect(try cluster.query(Nothing()) == ["a"])
    }

    @Test func `a deadline fires once at its latest time, with or without setTimer, unless it is removed`() throws {
        let cluster = try TestCluster(of: Holds.self)
        try cluster.process(.hold("exact", seconds: 0, setsTimer: true))
        for name in ["plain", "moved", "dropped"] { try cluster.process(.hold(name, seconds: 5, setsTimer: false)) }
        try cluster.advance(by: .seconds(2))
        try cluster.process(.hold("moved", seconds: 10, setsTimer: false))
        try cluster.process(.drop("dropped"))
        try cluster.advance(by: .seconds(5))
        #expect(try cluster.query(Nothing()) == ["exact", "plain"])
        try cluster.advance(by: .seconds(10))
        #expect(try cluster.query(Nothing()) == ["exact", "plain", "moved"])
    }

    /// A state machine with one deadline per list of reminders. Each timeout consumes one reminder, and the deadline
    /// stays until the list is empty.
    private struct Reminders: CodableMachine {
        var left: [String: Int] = [:]
        var deadlines: [String: LeaderTime] = [:]
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ lists: [String: Int], at context: ApplyContext, effects: inout Effects) {
            left = lists
            deadlines = lists.mapValues { _ in context.time }
        }
        mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
            guard case .timeout(let name) = event else { return }
            left[name]? -= 1
            if left[name] == 0 { deadlines[name] = nil }
        }
        func answer(_ query: Nothing, at context: QueryContext) -> [Int] { left.values.sorted() }
    }

    @Test func `a deadline that is not removed after its timeout fires again`() throws {
        let cluster = try TestCluster(of: Reminders.self)
        try cluster.process(["mails": 20])
        try cluster.advance(by: .seconds(30))
        #expect(try cluster.query(Nothing()) == [0])
    }

    @Test func `deadlines that are never removed fire in rotation and do not flood the log`() throws {
        let cluster = try TestCluster(of: Reminders.self)
        try cluster.process(Dictionary(uniqueKeysWithValues: (1...40).map { ("\($0)", 100) }))
        try cluster.advance(by: .seconds(16))
        #expect(Set(try cluster.query(Nothing())) == [97, 98])
    }

    private struct Alarm<Table: Codable & Sendable & ExpressibleByDictionaryLiteral>: CodableMachine
    where Table.Key == String, Table.Value == LeaderTime {
        var deadlines: Table?
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Int, at context: ApplyContext, effects: inout Effects) {
            deadlines = ["a": context.time] as Table
        }
        mutating func handle(_ event: MachineEvent, at context: ApplyContext, effects: inout Effects) {
            deadlines = nil
        }
        func answer(_ query: Nothing, at context: QueryContext) -> Bool { deadlines as Table? == nil }
    }

    @Test func `the deadlines property can be an optional Dictionary or TreeDictionary`() throws {
        func fires<Table>(_ type: Alarm<Table>.Type) throws -> Bool {
            let cluster = try TestCluster(of: type)
            try cluster.process(0)
            try cluster.advance(by: .seconds(3))
            return try cluster.query(Nothing())
        }
        #expect(try fires(Alarm<[String: LeaderTime]>.self))
        #expect(try fires(Alarm<TreeDictionary<String, LeaderTime>>.self))
    }
}
