import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a leader that is killed after applying an entry that was not durable on its own disk. The node restarts, an
/// operator optionally restarts the member, and the member becomes leader again.
@Suite struct RestartPointTests {
    @Test(arguments: [false, true]) func `a re-elected leader does not repeat effects`(isRestartedAlone: Bool) throws {
        let rig = try ScriptedRig(3)
        let fleet = rig.fleet
        fleet.run(milliseconds: 1_500)
        #expect(try rig.run("say a") == "did say")
        fleet.run(milliseconds: 1_500)
        let first = try rig.leader
        let (second, third) = (first % 3 + 1, (first + 1) % 3 + 1)
        for number in 1...3 { fleet[number].hasPromptDisk = false }
        var bytes = ByteBuffer()
        Text("call it").encode(into: &bytes)
        rig.client(first).submit([bytes], to: try rig.uid(first))
        fleet.run(milliseconds: 10)
        // Drop all further messages from the first node.
        let lost = fleet[first].name
        fleet.delay = { from, _ in from.name == lost ? nil : .zero }
        fleet.sync(fleet[second])
        fleet.sync(fleet[third])
        fleet.run(milliseconds: 10)
        #expect(fleet[first].calls.count == 1, "it was committed by the others, and done")
        for number in 1...3 { fleet.kill(fleet[number]) }
        for number in 1...3 { fleet[number].hasPromptDisk = true }
        fleet.delay = { _, _ in .zero }

        try fleet.restart(fleet[first])
        fleet.run(milliseconds: 100)
        if isRestartedAlone {
            #expect(fleet[first].kernel.stopServer(of: try ClusterName("c")) == nil)
            fleet.run(milliseconds: 100)
            #expect(fleet[first].kernel.startServer(of: try ClusterName("c")) == nil)
            fleet.run(milliseconds: 100)
        }
        // The second node has the entry. It becomes leader and replicates the entry, but is killed before any member
        // acknowledges the entry.
        fleet[first].hasPromptDisk = false
        try fleet.restart(fleet[second])
        let entry = try #require(fleet.server("c", on: second)).core.lastIndex
        for _ in 0..<2_000 where fleet.server("c", on: first)!.core.lastIndex < entry {
            fleet.run(milliseconds: 5)
            // Sync the first node until it receives the entry, because the node cannot send its vote before the vote is
            // durable.
            if fleet.server("c", on: first)!.core.lastIndex < entry { fleet.sync(fleet[first]) }
        }
        let server = try #require(fleet.server("c", on: first))
        #expect(server.core.lastIndex >= entry && server.applied < entry)
        fleet.kill(fleet[second])
        fleet[first].hasPromptDisk = true
        fleet.sync(fleet[first])
        try fleet.restart(fleet[third])
        #expect(fleet.run { fleet.leader(of: "c") == first })
        fleet.run(milliseconds: 2_000)
        #expect(fleet.server("c", on: first)!.applied > entry)
        #expect(fleet[first].calls.count == 1)
    }
}
