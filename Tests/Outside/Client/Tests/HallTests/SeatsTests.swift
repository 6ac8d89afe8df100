import FlotillaTestKit
import Hall
import Testing

@Test func `a held seat becomes free after a minute even if the leader changes`() throws {
    let hall = try TestCluster(of: Seats.self)
    #expect(try hall.process(.hold("A1", by: "Anna")))
    hall.stop(try hall.leader)
    try hall.advance(by: .seconds(75))
    #expect(try hall.query("A1") == nil)
}
