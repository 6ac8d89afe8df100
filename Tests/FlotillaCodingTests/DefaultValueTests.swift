import FlotillaCoding
import FlotillaMachine
import FlotillaWire
import NIOCore
import Synchronization
import Testing

/// A state machine with stub commands and queries, for tests that only restore snapshots.
private protocol StateOnly: CodableMachine where Command == Int, Reply == Int, Query == Int, Answer == Int {}

extension StateOnly {
    mutating func apply(_ command: Int, at context: ApplyContext, effects: inout Effects) -> Int { 0 }
    func answer(_ query: Int, at context: QueryContext) -> Int { 0 }

    static func restored(from snapshot: some FlotillaCodable) throws -> Self {
        var machine = try Self(configuration: MachineConfiguration(cluster: ClusterName("shop")))
        try machine.restore(whole: [ByteBuffer(bytes: bytes(of: snapshot))])
        return machine
    }
}

/// Tests restoring snapshots that lack top-level fields of the state.
@Suite struct DefaultValueTests {
    private struct Shop: StateOnly {
        struct Limits: Codable { var daily = 9 }
        static var droppedFields: Set<String> { ["legacy"] }
        var total = 0
        var name: String
        var limits = Limits()
        var discount: Int? = 5
        init(configuration: MachineConfiguration) { name = configuration.cluster.description }
    }

    @Test func `missing fields get their initial values, and an absent optional stays nil`() throws {
        let shop = try Shop.restored(from: ["total": 7])
        #expect(shop.total == 7 && shop.name == "shop" && shop.limits.daily == 9 && shop.discount == nil)
    }

    @Test func `an unknown field prevents default values unless it is listed in droppedFields`() throws {
        let renamed = #expect(throws: WireError.self) { try Shop.restored(from: ["sum": 7]) }
        #expect(renamed?.message.contains("the field 'sum', and the snapshot lacks 'limits', 'name', 'total'") == true)
        let moved = #expect(throws: WireError.self) { try Shop.restored(from: ["limits": ["daily": 1, "total": 7]]) }
        #expect(moved?.message.contains("the field 'total' at limits") == true)
        #expect(try Shop.restored(from: ["legacy": 1, "total": 7]).total == 7)
    }

    @Test func `a field with the wrong type is an error and does not get its default value`() {
        let error = #expect(throws: WireError.self) { try Shop.restored(from: ["name": 7]) }
        #expect(error?.message == "Shop can't be read at name: expected a text, found a whole number")
    }

    private struct Handwritten: StateOnly {
        enum Keys: CodingKey { case euros, cents, count, limit }
        var cents = 0
        var count = 3
        var limit: Int?
        init(configuration: MachineConfiguration) {}
        init(from decoder: any Decoder) throws {
            let fields = try decoder.container(keyedBy: Keys.self)
            do { cents = try fields.decode(Int.self, forKey: .cents) } catch {
                cents = try 100 * fields.decode(Int.self, forKey: .euros)
            }
            count = try fields.decode(Int.self, forKey: .count)
            if cents < 0 { limit = try fields.decode(Int.self, forKey: .limit) }
        }
    }

    @Test func `a custom decoder that handles a missing field keeps its own value`() throws {
        let state = try Handwritten.restored(from: ["euros": 2])
        #expect(state.cents == 200 && state.count == 3)
    }

    @Test func `a missing required field is an error if the initial state also lacks it`() {
        let error = #expect(throws: WireError.self) { try Handwritten.restored(from: ["cents": -1]) }
        #expect(error?.message.contains("'limit' is missing, and the initial state") == true)
    }

    private struct Wide: StateOnly {
        struct Counted: FlotillaCodable {
            static let decodings = Atomic(0)
            init() {}
            init(from decoder: any Decoder) { Self.decodings.add(1, ordering: .relaxed) }
        }
        var items: [Counted] = []
        var first = 1
        var second = 2
        var third = 3
        init(configuration: MachineConfiguration) {}
    }

    @Test func `a snapshot is decoded only twice, regardless of how many fields are missing`() throws {
        let state = try Wide.restored(from: ["items": [Wide.Counted()]])
        let decodings = Wide.Counted.decodings.load(ordering: .relaxed)
        #expect([state.first, state.second, state.third] == [1, 2, 3])
        #expect(decodings == 2)
    }
}
