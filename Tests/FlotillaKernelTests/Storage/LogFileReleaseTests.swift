import FlotillaConsensus
import FlotillaMachines
import FlotillaWire
import Synchronization
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests that write-ahead log files that no member needs are released, even while the log is blocked waiting for a free
/// file.
@Suite(.serialized) struct LogFileReleaseTests {
    private func releases(_ node: KernelFleet.Node) -> [UInt64] {
        (node.log + node.unsynced).compactMap { if case .filesReleased(let oldest) = $0 { oldest } else { nil } }
    }

    /// A member that is receiving a snapshot pins a write-ahead log file, and the log runs out of files. After the
    /// snapshot is installed, the member no longer needs that file.
    @Test func `a blocked WAL gets a free file when a snapshot installation makes one obsolete`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let behind = leader % 3 + 1
        let value = String(repeating: "x", count: 2_000)
        for number in 0..<5 { #expect(await files.put("k\(number)", value)) }
        await files.run(milliseconds: 500)
        let node = fleet[behind]
        let server = try #require(fleet.server("c", on: behind))
        let held = server.core.durableIndex
        for other in 1...3 where other != behind { fleet.cut(node, fleet[other]) }
        for number in 0..<5 { #expect(await files.put("l\(number)", value)) }
        for other in 1...3 where other != behind { await files.snapshot(on: other) }
        files.duration = { if case .writeChunk = $0.work { 3_000 } else { 0 } }
        fleet.heal()
        #expect(await files.run { server.log.incoming != nil })
        // Simulate that other clusters fill the write-ahead log during the transfer.
        let share = WALFileContents.Share(server: server.uid, last: held, bytes: 10_000)
        node.kernel.engine.logs.logFilesClosed([WALFileContents(sequence: 1, shares: [share])])
        node.hasPromptDisk = false
        node.status.waitingForFile = true
        node.status.limitReached = true
        node.kernel.walCompleted([], status: node.status)
        #expect(await files.run(atMost: 20_000) { server.counters.snapshotsInstalled == 1 })
        #expect(server.core.durableTerm == fleet.server("c", on: leader)?.core.term, "it did not wait for a term")
        await files.run(milliseconds: 60_000)
        #expect(releases(node) == [2], "the log waits for a file, and nothing on this node becomes durable")
    }

    /// The truncation is recorded in a later file, so the closed file's summary still includes the truncated entries.
    @Test func `a WAL file recovered at startup is not retained for entries that were truncated`() throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 500)
        let server = try #require(fleet.server("c", on: 1))
        let last = server.core.durableIndex
        fleet.kill(fleet[1])
        let share = WALFileContents.Share(server: server.uid, last: last + 300, bytes: 100)
        try fleet.restart(fleet[1], closedFiles: [WALFileContents(sequence: 1, shares: [share])])
        #expect(fleet[1].kernel.engine.logs.closedFiles.files.first?.share(of: server.uid)?.last == last)
    }

    /// The entries that replace the truncated entries cannot be flushed, because they are not durable until the
    /// write-ahead log has a free file.
    @Test func `a WAL file is not retained for entries that were truncated before it was closed`() async throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let follower = try #require(fleet.leader(of: "c")) % 3 + 1
        let value = String(repeating: "x", count: 20_000)
        for number in 0..<5 { #expect(await files.put("k\(number)", value)) }
        await files.run(milliseconds: 500)
        let node = fleet[follower]
        let server = try #require(fleet.server("c", on: follower))
        files.duration = { if case .flush = $0.work { 3_000 } else { 0 } }
        let share = WALFileContents.Share(server: server.uid, last: server.core.lastIndex + 300, bytes: 100_000)
        node.kernel.engine.logs.logFilesClosed([WALFileContents(sequence: 1, shares: [share])])
        node.hasPromptDisk = false
        #expect(await files.put("l", value))
        try #require(await files.run { server.core.lastIndex > server.core.durableIndex })
        node.status.waitingForFile = true
        node.status.limitReached = true
        node.kernel.walCompleted([], status: node.status)
        #expect(await files.run(atMost: 10_000) { releases(node) == [2] })
    }

    /// A large snapshot can take hours to transfer, during which other clusters fill the write-ahead log.
    @Test func `a WAL file is released even while a member with entries in it receives a snapshot`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let behind = leader % 3 + 1
        let value = String(repeating: "x", count: 2_000)
        for number in 0..<5 { #expect(await files.put("k\(number)", value)) }
        await files.run(milliseconds: 500)
        let node = fleet[behind]
        let server = try #require(fleet.server("c", on: behind))
        let held = server.core.durableIndex
        for other in 1...3 where other != behind { fleet.cut(node, fleet[other]) }
        for number in 0..<5 { #expect(await files.put("l\(number)", value)) }
        for other in 1...3 where other != behind { await files.snapshot(on: other) }
        files.duration = { if case .writeChunk = $0.work { 20_000 } else { 0 } }
        fleet.heal()
        #expect(await files.run { server.log.incoming != nil })
        let share = WALFileContents.Share(server: server.uid, last: held, bytes: 10_000)
        node.kernel.engine.logs.logFilesClosed([WALFileContents(sequence: 1, shares: [share])])
        node.status.limitReached = true
        node.kernel.walCompleted([], status: node.status)
        #expect(await files.run(atMost: 3_000) { releases(node) == [2] })
        #expect(server.log.incoming != nil, "the transfer goes on")
    }

    /// The entries after those of the running flush must not pin their write-ahead log file for the whole transfer
    /// either.
    @Test func `a WAL file is released even if a snapshot was offered during a flush`() async throws {
        var configuration = KernelConfiguration()
        configuration.logTail = 0
        let fleet = try KernelFleet(3, configuration: configuration)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let behind = leader % 3 + 1
        let value = String(repeating: "x", count: 2_000)
        for number in 0..<5 { #expect(await files.put("k\(number)", value)) }
        await files.run(milliseconds: 500)
        let node = fleet[behind]
        let server = try #require(fleet.server("c", on: behind))
        let (uid, held) = (server.uid, server.core.durableIndex)
        for other in 1...3 where other != behind { fleet.cut(node, fleet[other]) }
        for number in 0..<5 { #expect(await files.put("l\(number)", value)) }
        for other in 1...3 where other != behind { await files.snapshot(on: other) }
        files.duration = { job in
            switch job.work {
            case .flush: job.server == uid ? 5_000 : 0
            case .writeChunk: 20_000
            default: 0
            }
        }
        node.kernel.engine.logs.flush(server, through: LogIndex(1))
        fleet.heal()
        #expect(await files.run(atMost: 15_000) { server.log.incoming != nil })
        let share = WALFileContents.Share(server: uid, last: held, bytes: 10_000)
        node.kernel.engine.logs.logFilesClosed([WALFileContents(sequence: 1, shares: [share])])
        #expect(await files.run(atMost: 10_000) { releases(node) == [2] })
        #expect(server.log.incoming != nil, "the transfer goes on")
    }

    /// The write-ahead log has three files in total, two of which should be free, so releasing a single file is not
    /// enough.
    @Test func `small members' entries are also moved out of a WAL file that becomes oldest later`() async throws {
        let fleet = try KernelFleet(1)
        try fleet.start("big", machine: "kv", on: [1])
        try fleet.start("small", machine: "kv", on: [1])
        let files = try await FleetFiles(fleet)
        for number in 0..<5 { #expect(await files.put("k\(number)", String(repeating: "x", count: 2_000), of: "big")) }
        #expect(await files.put("k", "v", of: "small"))
        let node = fleet[1]
        let (big, small) = (try #require(fleet.server("big", on: 1)), try #require(fleet.server("small", on: 1)))
        files.duration = { if case .flush = $0.work { 1_000 } else { 0 } }
        func close(_ sequence: UInt64, _ server: HostedServer) {
            let share = WALFileContents.Share(server: server.uid, last: server.core.durableIndex, bytes: 1_000)
            node.kernel.engine.logs.logFilesClosed([WALFileContents(sequence: sequence, shares: [share])])
        }
        node.status.limitReached = true
        node.kernel.walCompleted([], status: node.status)
        close(1, big)
        await files.run(milliseconds: 100)
        close(2, small)
        await files.run(milliseconds: 60_000)
        #expect(releases(node).last == 3, "a minute later the second file is still there, and commands are refused")
    }

    /// The write-ahead log is blocked by a member that cannot flush because the disk is full. The member is then
    /// stopped, and the disk has space again.
    @Test(arguments: [false, true]) func `a blocked WAL gets a free file even if the member was stopped`(
        stops: Bool
    ) async throws {
        let fleet = try KernelFleet(3)
        try fleet.start("c", machine: "kv", on: [1, 2, 3])
        let files = try await FleetFiles(fleet)
        let leader = try #require(fleet.leader(of: "c"))
        let full = leader % 3 + 1
        for number in 0..<5 { #expect(await files.put("k\(number)", String(repeating: "x", count: 2_000))) }
        await files.run(milliseconds: 500)
        let node = fleet[full]
        let server = try #require(fleet.server("c", on: full))
        files.disk(full).isFull.withLock { $0 = true }
        let share = WALFileContents.Share(server: server.uid, last: server.core.durableIndex, bytes: 10_000)
        node.kernel.engine.logs.logFilesClosed([WALFileContents(sequence: 1, shares: [share])])
        node.hasPromptDisk = false
        #expect(await files.put("l", "v"))
        node.status.waitingForFile = true
        node.status.limitReached = true
        node.kernel.walCompleted([], status: node.status)
        await files.run(milliseconds: 3_000)
        #expect(server.core.durableIndex < server.core.lastIndex && releases(node).isEmpty)
        if stops { #expect(node.kernel.stopServer(of: try ClusterName("c")) == nil) }
        files.disk(full).isFull.withLock { $0 = false }
        await files.run(milliseconds: 60_000)
        #expect(releases(node) == [2], "a minute after there is room the log still waits for a file")
    }
}
