import FlotillaTesting
import FlotillaWire
import Testing

@testable import Hall

@Test func `a held seat is released after a minute, even after a leader change`() throws {
    let hall = try TestCluster(of: Seats.self)
    #expect(try hall.process(.hold(seat: "A1", by: "Anna")))
    hall.stop(try hall.leader)
    try hall.advance(by: .seconds(75))
    #expect(try hall.query("A1") == nil)
}

@Suite struct HallTests {
    /// The timer that the `hold` command set is lost when its leader stops, so the new leader must set it again.
    @Test func `a new leader restarts the timers of held seats but not of sold seats`() throws {
        let hall = try TestCluster(of: Seats.self)
        try hall.process(.hold(seat: "A1", by: "Anna"))
        try hall.process(.hold(seat: "A2", by: "Ben"))
        #expect(try hall.process(.buy(seat: "A2", by: "Ben")))
        #expect(try !hall.process(.buy(seat: "A1", by: "Ben")))
        try hall.advance(by: .seconds(30))
        hall.stop(try hall.leader)
        try hall.advance(by: .seconds(15))
        #expect(try hall.query("A1") == "Anna")
        try hall.advance(by: .seconds(30))
        #expect(try hall.query("A1") == nil)
        #expect(try hall.query("A2") == "Ben")
    }

    /// The simulated members take snapshots frequently and restart from them, so this test also covers the snapshot
    /// encoding.
    @Test func `members that were stopped come back with the same state`() throws {
        let hall = try TestCluster(of: Seats.self)
        for number in 0..<60 {
            try hall.process(.hold(seat: "A\(number)", by: "Anna"))
            try hall.process(.buy(seat: "A\(number)", by: "Anna"))
        }
        try hall.advance(by: .seconds(3))
        for member in hall.members { hall.stop(member) }
        for member in hall.members { hall.start(member) }
        try hall.advance(by: .seconds(5))
        for member in hall.members {
            #expect(try hall.query("A59", consistency: .local, of: member) == "Anna")
        }
    }
}
