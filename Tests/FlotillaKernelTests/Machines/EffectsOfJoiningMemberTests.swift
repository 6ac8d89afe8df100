import FlotillaConsensus
import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a state machine that calls a handler on a node whose member has just been added and has no log entries yet.
@Suite struct EffectsOfJoiningMemberTests {
    private func text(_ text: String) -> ByteBuffer {
        var bytes = ByteBuffer()
        Text(text).encode(into: &bytes)
        return bytes
    }

    @Test func `a new member executes only the effects requested for its node after it was added`() throws {
        let fleet = try KernelFleet(3, machines: .scripted(Scripted.Recorder()))
        try fleet.start("c", machine: "scripted", on: [1, 2])
        let leader = try #require(fleet.leader(of: "c"))
        let server = try #require(fleet.server("c", on: leader))
        let client = fleet.client(of: fleet[leader])
        let early = client.submit([text("callon n3 early")], to: server.uid)[0]
        #expect(client.results[early] != nil)

        let late = fleet[3].name
        fleet.delay = { _, to in to.name == late ? Duration.milliseconds(20) : .zero }
        let change = MemberChange.add(on: late, .nonVoter)
        let added = client.ask(.changeMembers(server.uid, change, waits: false, timeoutMilliseconds: 5_000))
        guard case .memberChanged? = client.response(added) else {
            Issue.record("\(String(describing: client.response(added)))")
            return
        }
        let called = client.submit([text("callon n3 late")], to: server.uid)[0]
        #expect(client.results[called] != nil)
        #expect(fleet.server("c", on: 3) == nil, "it is to get all entries together")
        fleet.delay = { _, _ in .zero }
        #expect(fleet.run { fleet.server("c", on: 3)?.applied == server.applied })
        fleet.run(milliseconds: 1_000)
        #expect(fleet[3].calls.map(\.argument) == [text("late")])
    }
}
