import FlotillaTestKit
import Testing

/// Tests the first example of docs/build/state-machines.md.
@Suite struct SeatsPageTests {
    @Test func `a held seat is released after a minute, and a sold seat is not`() throws {
        let hall = try TestCluster(of: Seats.self)
        #expect(try hall.process(.hold(seat: "A1", by: "Anna")))
        #expect(try hall.process(.hold(seat: "A2", by: "Ben")))
        #expect(try !hall.process(.buy(seat: "A1", by: "Ben")))
        #expect(try hall.process(.buy(seat: "A2", by: "Ben")))
        try hall.advance(by: .seconds(75))
        #expect(try hall.query("A1") == nil)
        #expect(try hall.query("A2") == "Ben")
    }
}
