import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a leader's slow segment read for a follower. During the read, another leader overwrites the entries. The first
/// member then becomes leader again before the read finishes.
@Suite struct StaleSegmentReadTests {
    @Test func `entries that were overwritten during a segment read are not sent to a follower`() async throws {
        let fleet = try KernelFleet(5)
        try fleet.start("c", machine: "kv", on: [1, 2, 3, 4, 5])
        let files = try await FleetFiles(fleet)
        let first = try #require(fleet.leader(of: "c"))
        let others = (1...5).filter { $0 != first }
        let (b, d) = (others[3], others[2])
        #expect(await files.put("k", "committed"))
        await files.run(milliseconds: 1_500)
        // Kill all followers, and make the leader flush entries that will never be committed.
        for other in others { fleet.kill(fleet[other]) }
        let server = try #require(fleet.server("c", on: first))
        let client = fleet.client(of: fleet[first])
        for _ in 0..<4 {
            var command = ByteBuffer()
            KeyValue.Command.put(KeyValue.Key("k"), ByteBuffer(string: "never committed"), ifIndex: nil).encode(
                into: &command)
            client.submit([command], to: server.uid)
        }
        fleet[first].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        await files.run(milliseconds: 50)
        fleet.kill(fleet[first])

        // Restart the leader with two followers, so that it reads those entries for them. Hold only the reads for
        // followers, which are recognized by their 1 MiB limit.
        files.holds = { if case .read(_, let maxBytes) = $0.work { maxBytes == 1 << 20 } else { false } }
        for number in [first, others[0], others[1]] { try await files.restart(number) }
        #expect(await files.run { fleet.leader(of: "c") == first && files.heldReads > 0 })

        // Partition the leader. The other members elect a new leader without those entries, which overwrites them after
        // the partition heals.
        for other in others { fleet.cut(fleet[first], fleet[other]) }
        try await files.restart(d)
        #expect(
            await files.run {
                others.contains { fleet[$0].isRunning && fleet.server("c", on: $0)?.core.role == .leader }
            })
        await files.run(milliseconds: 3_000)
        fleet.heal()
        await files.run(milliseconds: 3_000)
        for number in 0..<6 { #expect(await files.put("k", "new \(number)")) }
        await files.run(milliseconds: 1_500)
        let again = try #require(fleet.server("c", on: first))
        fleet[first].kernel.engine.logs.flush(again, through: again.core.durableIndex)
        await files.run(milliseconds: 100)
        let leader = try #require(fleet.leader(of: "c"))
        fleet[leader].kernel.transferLeadership(of: fleet.server("c", on: leader)!, to: again.uid)
        await files.run(milliseconds: 1_000)

        // Restart the last member, which lacks all these entries, and then let the stale read finish.
        try await files.restart(b)
        await files.run(milliseconds: 1_000)
        await files.letGo()
        await files.run(milliseconds: 5_000)
        var logs: [String] = []
        for number in 1...5 {
            let member = try #require(fleet.server("c", on: number))
            logs.append("\(member.core.logTerms)")
        }
        #expect(Set(logs).count == 1)
    }
}
