import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import Foundation
import Synchronization
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

private final class Sector: Sendable {
    let isBad: Mutex<Bool>
    init(isBad: Bool) { self.isBad = Mutex(isBad) }
}

/// Tests a leader that lacks the state machine and has the only available snapshot. The leader's disk cannot read the
/// snapshot for several seconds.
@Suite(.serialized) struct SnapshotSourceReadErrorTests {
    @Test(arguments: [false, true]) func `a follower catches up when the leader's snapshot is readable again`(
        isRefused: Bool
    ) async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let behind = leader % 3 + 1
        let third = behind % 3 + 1
        await files.run(milliseconds: 500)
        for other in [leader, third] { fleet.cut(fleet[behind], fleet[other]) }
        #expect(await files.put("some longer key", "new"))
        for other in [leader, third] { await files.snapshot(on: other) }
        await files.run(milliseconds: 500)
        // Kill the third member permanently, and restart the leader's node without the state machine.
        fleet.kill(fleet[third])
        fleet.kill(fleet[leader])
        fleet.machinesOfNodes[fleet[leader].name] = MachineRegistry()
        let sector = Sector(isBad: isRefused)
        let disk = files.disk(leader)
        try await files.restart(leader)
        disk.refuse { path in
            path.hasSuffix(".snap") && sector.isBad.withLock { $0 } ? 5 : nil
        }
        fleet.heal()
        await files.run(milliseconds: 5_000)
        sector.isBad.withLock { $0 = false }
        let server = try #require(fleet.server("c", on: behind))
        let source = try #require(fleet.server("c", on: leader))
        _ = await files.run(atMost: 120_000) { server.applied.rawValue >= 3 && fleet.leader(of: "c") == behind }
        #expect(
            fleet.leader(of: "c") == behind,
            "two minutes after the disk is well: applied \(server.applied), installed \(server.counters.snapshotsInstalled), damaged \(source.log.corruptedSnapshots.corruptFiles.map(\.name)), failure \(String(describing: source.failure))"
        )
        #expect(await files.get("some longer key", on: behind) == "new")
    }
}
