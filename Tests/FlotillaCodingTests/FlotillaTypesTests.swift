import FlotillaCoding
import FlotillaMachine
import FlotillaWire
import Foundation
import Testing

/// Tests how Flotilla's own types are encoded inside a state machine's state.
@Suite struct FlotillaTypesTests {
    private struct Places: FlotillaCodable, Equatable {
        var node: NodeName
        var cluster: ClusterName
        var server: ServerID
        var index: LogIndex
        var session: SessionID
        var time: LeaderTime
    }

    @Test func `names and counters are encoded as strings and integers, and round-trip`() throws {
        let places = Places(
            node: try NodeName("n1"), cluster: try ClusterName("kv"), server: try ServerID("kv@n1"), index: 7,
            session: SessionID(8), time: LeaderTime(nanosecondsSince1970: 9))
        let written = bytes(of: places)
        #expect(try readStrictly(from: written) == places)
        let item = try read(Item.self, from: written)
        #expect(
            item
                == .fields([
                    "node": .text("n1"), "cluster": .text("kv"), "server": .text("kv@n1"), "index": .whole(7),
                    "session": .whole(8), "time": .whole(9),
                ]))
    }

    @Test func `invalid names and an out-of-range log index are rejected when decoding`() {
        #expect(throws: WireError.self) { try read(NodeName.self, from: bytes(of: "a/b")) }
        #expect(throws: WireError.self) { try read(ClusterName.self, from: bytes(of: "")) }
        #expect(throws: WireError.self) { try read(ServerID.self, from: bytes(of: "kv")) }
        #expect(throws: WireError.self) { try read(LogIndex.self, from: bytes(of: Limits.position + 1)) }
    }

    @Test func `adding a duration to a LeaderTime clamps the result to the valid range`() {
        let time = LeaderTime(nanosecondsSince1970: 5_000_000_000)
        #expect(time + .seconds(60) == LeaderTime(nanosecondsSince1970: 65_000_000_000))
        #expect(time + .milliseconds(-1_500) == LeaderTime(nanosecondsSince1970: 3_500_000_000))
        #expect(time + .zero == time)
        #expect(time + .seconds(-6) == LeaderTime(nanosecondsSince1970: 0))
        #expect(time + .seconds(Int64.max) == LeaderTime(nanosecondsSince1970: .max))
        #expect(time + .seconds(Int64.min) == LeaderTime(nanosecondsSince1970: 0))
    }

    @Test func `a LeaderTime converts to and from a Date`() {
        let date = Date(timeIntervalSince1970: 1_800_000_000.5)
        #expect(LeaderTime(date).date == date)
        #expect([Date.distantPast, .distantFuture].map { LeaderTime($0).nanosecondsSince1970 } == [0, .max])
    }
}
