import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests the roster, which is the table of the fleet's nodes that every node stores.
@Suite struct RosterTests {
    @Test func `nodes with one common peer get the same roster and connect to each other`() throws {
        // Without a catalogue, the new nodes stay unused.
        let fleet = try KernelFleet(1, knowsAll: false, isFounded: false)
        try fleet.start("c", on: [1])
        fleet.configuration.zone = "west"
        for name in ["n2", "n3"] { try fleet.addNode(name, peers: ["n1": 1]) }
        #expect(fleet.run { fleet.sees(2, 3) && fleet.sees(3, 2) })
        let roster = try #require(fleet.ask(.fleet(.readRoster), at: 3)?.roster)
        #expect(
            roster.nodes.map(\.zone) == ["", "west", "west"] && roster.nodes.map(\.isUsed) == [true, false, false])
        #expect(fleet.nodes.allSatisfy { $0.roster == roster })
    }

    @Test func `a roster change reaches a node that was down through any other node`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 200)
        fleet.kill(fleet[3])
        #expect(fleet.mark(3, .leaving, at: 1)?.roster?[fleet[3].id]?.mark == .leaving)
        fleet.kill(fleet[1])
        for number in 2...3 { try fleet.restart(number) }
        #expect(fleet.run { fleet.marks(of: fleet[3].id) == [.leaving] })
    }

    @Test func `after a restart, a node still knows the zone of a peer that is down`() throws {
        let fleet = try KernelFleet(2)
        try fleet.restart(2) { $0.zone = "west" }
        fleet.run(milliseconds: 200)
        fleet.kill(fleet[2])
        try fleet.restart(1)
        #expect(fleet[1].kernel.roster[fleet[2].id]?.zone == "west")
    }

    @Test func `a missing roster file is rebuilt from the write-ahead log and from other nodes`() throws {
        let fleet = try KernelFleet(4)
        try fleet.start("c", on: [1, 2])
        fleet.kill(fleet[4])
        #expect(fleet.forget(4, at: 1) == .done)
        fleet.mark(1, .leaving, at: 1)
        fleet[1].roster = nil
        try fleet.restart(1)
        #expect(fleet[1].kernel.roster.nodes.map(\.mark) == [.active, .active, .active, .forgotten])
        #expect(fleet[1].kernel.ownRow.isUsed)
        #expect(fleet.run { fleet[1].roster == fleet[2].roster && fleet[1].kernel.ownRow.mark == .leaving })
    }

    @Test func `a mark is confirmed only once it is saved, and a full disk does not stop the node`() throws {
        let fleet = try KernelFleet(2)
        fleet.run(milliseconds: 200)
        fleet[1].savesRosterPromptly = false
        let marking = fleet.send(.fleet(.markNode(fleet[2].id, .leaving, count: 0)), to: 1)
        fleet.run(milliseconds: 200)
        #expect(marking.response == nil && fleet[1].jobs.count == 1)
        let job = try #require(fleet[1].jobs.last)
        fleet[1].jobs = []
        let full = StorageError(FileSystemError(operation: "write", path: "fleet.tmp", errno: 28))
        fleet[1].kernel.engine.jobEnded(StorageOutcome(number: job.number, server: job.server, result: .failure(full)))
        fleet.settle()
        #expect(marking.response?.failure?.code == .outcomeUnknown && fleet[1].failure == nil)
        #expect(fleet[1].jobs.isEmpty, "it does not try again at once")
        fleet[1].savesRosterPromptly = true
        #expect(fleet.run { fleet[1].roster?[fleet[2].id]?.mark == .leaving })
    }

    @Test func `an idle fleet sends no roster updates`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 1_500)
        for node in fleet.nodes { (node.sentToPeers, node.savesRosterPromptly) = ([], false) }
        fleet.run(milliseconds: 3_000)
        #expect(fleet.nodes.allSatisfy { Set($0.sentToPeers).isDisjoint(with: [.roster, .whoHas]) && $0.jobs.isEmpty })
    }
}
