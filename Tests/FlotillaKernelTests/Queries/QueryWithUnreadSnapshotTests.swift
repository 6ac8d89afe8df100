import FlotillaConsensus
import FlotillaLog
import FlotillaMachines
import FlotillaWire
import Foundation
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a member that cannot read a received snapshot, while a query against its old state still waits for a segment
/// read.
@Suite struct QueryWithUnreadSnapshotTests {
    @Test func `a query never returns a stale value together with a newer index`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        configuration.flushBytes = 1
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let behind = leader % 3 + 1
        #expect(await files.put("k", "old"))
        await files.run(milliseconds: 500)
        let server = try #require(fleet.server("c", on: behind))
        let source = try #require(fleet.server("c", on: leader))
        fleet[behind].kernel.engine.logs.flush(server, through: server.core.durableIndex)
        await files.run(milliseconds: 100)
        files.holds = { if case .lookUp = $0.work { true } else { false } }
        let client = try #require(files.ask(for: "k", on: behind))
        #expect(await files.run { files.heldReads == 1 })
        // Delete the key, and take a snapshot so that the key's entry is removed from the log.
        let writer = fleet.client(of: fleet[leader])
        var command = ByteBuffer()
        KeyValue.Command.delete(KeyValue.Key("k")).encode(into: &command)
        let number = writer.submit([command], to: source.uid)[0]
        #expect(await files.run { writer.results[number] != nil })
        await files.run(milliseconds: 500)
        await files.snapshot(on: behind)
        await files.run(milliseconds: 500)
        // Write the key again. The partitioned member receives that write in a snapshot that its disk cannot read.
        for other in 1...3 where other != behind { fleet.cut(fleet[behind], fleet[other]) }
        #expect(await files.put("k", "new"))
        let written = source.applied
        #expect(await files.put("l", "more"))
        for other in 1...3 where other != behind { await files.snapshot(on: other) }
        let name = try #require(source.log.floor).name
        let path = SegmentFormat.directory(of: server.uid, in: "") + "/" + name
        files.disk(behind).refuse { $0.hasSuffix(path) ? 5 : nil }
        fleet.heal()
        #expect(await files.run { server.restore.isMachineMissing })
        await files.letGo()
        let answer = await files.answer(to: client)
        let index = client.results[1 << 40]?.index ?? .zero
        #expect(
            answer == "new" || index < written, "'\(answer)' as of \(index); 'new' was put as \(written)")
    }
}
