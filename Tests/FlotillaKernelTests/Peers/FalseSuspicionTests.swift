import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite struct FalseSuspicionTests {
    @Test func `repeated delays on one connection cause one suspicion, and no inquiry about all names`() throws {
        let fleet = try KernelFleet(2)
        for number in 0..<30 { try fleet.start("c\(number)", on: [1, 2]) }
        fleet.run(milliseconds: 2_000)
        let peer = try #require(fleet[1].kernel.peers.first { $0.name == fleet[2].name })
        let link = try #require(fleet[2].kernel.peers.first { $0.name == fleet[1].name }?.link?.id)
        fleet[1].sentToPeers = []
        for _ in 0..<3 {
            fleet.setStalled(true, link, of: fleet[2])
            fleet.run(milliseconds: 800)
            fleet.setStalled(false, link, of: fleet[2])
            fleet.run(milliseconds: 1_000)
        }
        #expect(peer.isUp && peer.counters.suspicions == 1 && peer.fleet.nameSurveyAt != nil)
        #expect(fleet.run { peer.fleet.nameSurveyAt == nil }, "the names are compared once the connection is calm")
        #expect((0..<30).allSatisfy { fleet.server("c\($0)", on: 1)?.core.leader != nil })
    }

    @Test func `elections on connections that have become slow wait for their replies`() throws {
        let fleet = try KernelFleet(3)
        let names = (0..<30).map { "c\($0)" }
        for name in names { try fleet.start(name, on: [1, 2, 3]) }
        for step in 1...24 {
            fleet.delay = { _, _ in .milliseconds(50 * step) }
            fleet.run(milliseconds: 300)
        }
        fleet.run(milliseconds: 3_000)
        let before = names.compactMap { fleet.server($0, on: 2)?.core.term.rawValue }
        fleet.kill(fleet[1])
        #expect(fleet.run(atMost: 60_000) { names.allSatisfy { fleet.leader(of: $0) != nil } })
        let terms = zip(names, before).map { (fleet.server($0, on: 2)?.core.term.rawValue ?? 0) - $1 }
        #expect(terms.reduce(0, +) <= 2 * names.count, "\(terms)")
    }
}
