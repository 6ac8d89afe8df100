import FlotillaMachine
import FlotillaTesting
import FlotillaWire
import NIOCore
import Seats
import Testing

/// Tests the `Seats` state machine in a simulated three-member cluster with virtual time.
@Suite struct SeatsTests {
    @Test func `a seat is held by only one session and is sold only to its holder`() throws {
        let hall = try TestCluster(of: Seats.self)
        let (anna, ben) = (try hall.openSession(), try hall.openSession())
        #expect(try hall.process(.hold("A1"), in: anna) == .done)
        #expect(try hall.process(.hold("A1"), in: ben) == .refused)
        #expect(try hall.process(.buy("A1"), in: ben) == .refused)
        #expect(try hall.process(.buy("A1"), in: anna) == .done)
        #expect(try hall.query(Seats.Query(seat: "A1")) == .sold)
    }

    @Test func `a seat name above the limit is rejected instead of being truncated`() throws {
        let hall = try TestCluster(of: Seats.self)
        let (anna, longest) = (try hall.openSession(), String(repeating: "A", count: Limits.nameBytes))
        #expect(try hall.process(.hold(longest + "1"), in: anna) == .refused)
        #expect(try hall.process(.hold(longest), in: anna) == .done)
        #expect(try hall.query(Seats.Query(seat: longest + "1")) == .free)
    }

    @Test func `an unsold seat is released after a minute, even after a leader change`() throws {
        let hall = try TestCluster(of: Seats.self)
        let anna = try hall.openSession()
        try hall.process(.hold("A1"), in: anna)
        try hall.advance(by: .seconds(30))
        hall.stop(try hall.leader)
        try hall.advance(by: .seconds(20))
        #expect(try hall.query(Seats.Query(seat: "A1")) == .held(by: anna))
        try hall.advance(by: .seconds(25))
        #expect(try hall.query(Seats.Query(seat: "A1")) == .free)
        #expect(try hall.takeMessages(to: anna) == [Seats.Expired(seat: "A1")])
    }

    @Test func `a held seat is released when its holder's session ends`() throws {
        let hall = try TestCluster(of: Seats.self)
        let anna = try hall.openSession()
        try hall.process(.hold("A1"), in: anna)
        try hall.process(.hold("A2"), in: anna)
        try hall.process(.buy("A2"), in: anna)
        try hall.endSession(anna)
        #expect(try hall.query(Seats.Query(seat: "A1")) == .free)
        #expect(try hall.query(Seats.Query(seat: "A2")) == .sold)
    }

    /// The first holder's timer fires while the release and the second hold are still in flight, so its event is
    /// applied after both commands.
    @Test func `a stale timer of the previous holder does not release the new holder's seat`() throws {
        var hall = Seats(configuration: MachineConfiguration(cluster: try ClusterName("hall"), settings: .init()))
        var effects = Effects()
        let (anna, ben) = (SessionID(1), SessionID(2))
        func context(_ seconds: UInt64, _ session: SessionID? = nil) -> ApplyContext {
            ApplyContext(
                index: LogIndex(seconds), term: 1, time: LeaderTime(nanosecondsSince1970: seconds * 1_000_000_000),
                machineVersion: 1, session: session)
        }
        func holder() -> Seats.Answer {
            hall.answer(Seats.Query(seat: "A1"), at: QueryContext(index: 1, term: 1, machineVersion: 0))
        }
        #expect(hall.apply(.hold("A1"), at: context(1, anna), effects: &effects) == .done)
        #expect(hall.apply(.release("A1"), at: context(60, anna), effects: &effects) == .done)
        #expect(hall.apply(.hold("A1"), at: context(60, ben), effects: &effects) == .done)
        hall.handle(.timeout("A1"), at: context(61), effects: &effects)
        #expect(holder() == .held(by: ben))
        hall.handle(.timeout("A1"), at: context(120), effects: &effects)
        #expect(holder() == .free)
    }

    /// The version 0 format is a list of seat names, each with the ID of the holding session, or 0 for a sold seat.
    @Test func `a version 0 snapshot is decoded and re-encoded unchanged`() throws {
        var bytes = ByteBuffer()
        bytes.writeList([("A1", SessionID(5)), ("A2", SessionID(0))]) { buffer, seat in
            buffer.writeWholeText(seat.0)
            seat.1.encode(into: &buffer)
        }
        var reader = WireReader(bytes)
        let hall = try Seats(from: &reader)
        let context = QueryContext(index: 1, term: 1, machineVersion: 0)
        #expect(hall.answer(Seats.Query(seat: "A1"), at: context) == .held(by: SessionID(5)))
        #expect(hall.answer(Seats.Query(seat: "A2"), at: context) == .sold)
        var again = ByteBuffer()
        hall.encode(into: &again)
        #expect(again == bytes)
    }
}
