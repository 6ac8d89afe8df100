import FlotillaConsensus
import FlotillaMachines
import FlotillaWire
import NIOCore
import Synchronization
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests a node whose write-ahead log is blocked waiting for a free file because the disk is full. Meanwhile a new
/// leader overwrites entries that only this node's member has. The disk then has space again.
@Suite(.serialized) struct OverwrittenOnFullDiskTests {
    private func releases(_ node: KernelFleet.Node) -> [UInt64] {
        (node.log + node.unsynced).compactMap { if case .filesReleased(let oldest) = $0 { oldest } else { nil } }
    }

    @Test(arguments: [0, 1, 8]) func `the blocked WAL gets a free file when the disk has space again`(
        commands: Int
    ) async throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let old = try #require(fleet.leader(of: "c"))
        let others = (1...3).filter { $0 != old }
        #expect(await files.put("k", "v"))
        await files.run(milliseconds: 500)
        let node = fleet[old]
        let server = try #require(fleet.server("c", on: old))
        for other in others { fleet.cut(node, fleet[other]) }
        let lonely = fleet.client(of: node)
        for number in 0..<8 { _ = lonely.submit([command("x\(number)")], to: server.uid) }
        await files.run(milliseconds: 50)
        let last = server.core.durableIndex
        #expect(last == server.core.lastIndex && last > server.core.commitIndex)
        await files.run(milliseconds: 3_000)
        let leader = try #require(others.first { fleet.server("c", on: $0)?.core.role == .leader })
        let client = fleet.client(of: fleet[leader])
        let uid = try #require(fleet.server("c", on: leader)).uid
        for number in 0..<commands { _ = client.submit([command("new \(number)")], to: uid) }
        await files.run(milliseconds: 500)
        files.disk(old).isFull.withLock { $0 = true }
        node.hasPromptDisk = false
        node.status.waitingForFile = true
        node.status.limitReached = true
        let share = WALFileContents.Share(server: server.uid, last: last, bytes: 10_000)
        node.kernel.engine.logs.logFilesClosed([WALFileContents(sequence: 1, shares: [share])])
        node.kernel.walCompleted([], status: node.status)
        await files.run(milliseconds: 1_000)
        if commands > 0 { fleet.heal() }
        await files.run(milliseconds: 3_000)
        files.disk(old).isFull.withLock { $0 = false }
        await files.run(milliseconds: 60_000)
        #expect(
            releases(node) == [2],
            "a minute after there is room the log still waits: flushed \(server.log.flushed), last \(server.core.lastIndex), durable \(server.core.durableIndex), open cut \(server.log.hasUnwrittenTruncation), was \(last), failure \(String(describing: node.failure))"
        )
    }

    private func command(_ key: String) -> ByteBuffer {
        var command = ByteBuffer()
        KeyValue.Command.put(KeyValue.Key(key), ByteBuffer(string: String(repeating: "x", count: 2_000)), ifIndex: nil)
            .encode(into: &command)
        return command
    }
}
