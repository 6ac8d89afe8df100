import FlotillaConsensus
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests a partitioned leader that has written commands that no other member has, and whose write-ahead log is blocked
/// waiting for a free file. A new leader overwrites the commands while they are being flushed.
@Suite(.serialized) struct OverwrittenDuringFlushTests {
    private func releases(_ node: KernelFleet.Node) -> [UInt64] {
        (node.log + node.unsynced).compactMap { if case .filesReleased(let oldest) = $0 { oldest } else { nil } }
    }

    @Test(arguments: [false, true]) func `the blocked WAL gets a free file`(isOverwritten: Bool) async throws {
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
        for number in 0..<5 { _ = files.fleet.client(of: node).submit([command("x\(number)")], to: server.uid) }
        await files.run(milliseconds: 50)
        let last = server.core.durableIndex
        #expect(last == server.core.lastIndex && last > server.core.commitIndex)
        await files.run(milliseconds: 3_000)
        let leader = try #require(others.first { fleet.server("c", on: $0)?.core.role == .leader })
        let client = fleet.client(of: fleet[leader])
        let uid = try #require(fleet.server("c", on: leader)).uid
        let number = client.submit([command("new")], to: uid)[0]
        #expect(await files.run { client.results[number] != nil })
        // Simulate that the write-ahead log file with the uncommitted commands is full, and that the log cannot create
        // another file.
        files.duration = { if case .flush = $0.work { 3_000 } else { 0 } }
        node.hasPromptDisk = false
        node.status.waitingForFile = true
        node.status.limitReached = true
        let share = WALFileContents.Share(server: server.uid, last: last, bytes: 10_000)
        node.kernel.engine.logs.logFilesClosed([WALFileContents(sequence: 1, shares: [share])])
        node.kernel.walCompleted([], status: node.status)
        await files.run(milliseconds: 100)
        if isOverwritten { fleet.heal() }
        await files.run(milliseconds: 60_000)
        #expect(
            releases(node) == [2],
            "a minute later the log still waits: flushed \(server.log.flushed), last \(server.core.lastIndex), durable \(server.core.durableIndex), open cut \(server.log.hasUnwrittenTruncation), was \(last)"
        )
    }

    private func command(_ key: String) -> ByteBuffer {
        var command = ByteBuffer()
        KeyValue.Command.put(KeyValue.Key(key), ByteBuffer(string: String(repeating: "x", count: 2_000)), ifIndex: nil)
            .encode(into: &command)
        return command
    }
}
