import FlotillaConsensus
import FlotillaMachines
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog

/// Tests that closed write-ahead log files are released when their entries have been flushed to segments.
@Suite struct LogFileFlushTests {
    @Test func `the summary of a WAL file with many members finds the entries of each member`() {
        let uids = (0..<100).map { ServerUID(high: 1, low: UInt64(2 * $0 + 1)) }
        let shares = uids.map { WALFileContents.Share(server: $0, last: LogIndex($0.low), bytes: 1) }
        let contents = WALFileContents(sequence: 1, shares: shares)
        for uid in uids {
            #expect(contents.share(of: uid)?.last == LogIndex(uid.low))
            #expect(contents.share(of: ServerUID(high: 1, low: uid.low - 1)) == nil)
        }
        #expect(contents.share(of: ServerUID(high: 2, low: 0)) == nil)
        #expect(WALFileContents(sequence: 1, shares: []).share(of: uids[0]) == nil)
    }

    @Test func `a WAL file is released when all its members are flushed, and the next file follows`() throws {
        var configuration = KernelConfiguration()
        configuration.logFilesBehind = 0
        configuration.carryBytes = 0
        let fleet = try KernelFleet(1, configuration: configuration)
        for name in ["a", "b", "c"] { try fleet.start(name, on: [1]) }
        fleet[1].jobs = []
        let kernel = fleet[1].kernel
        let servers = kernel.hostedServers.sorted { $0.uid < $1.uid }
        func close(_ sequence: UInt64, with part: ArraySlice<HostedServer>) {
            let shares = part.map { WALFileContents.Share(server: $0.uid, last: $0.core.durableIndex, bytes: 1) }
            kernel.engine.logs.logFilesClosed([WALFileContents(sequence: sequence, shares: shares)])
            fleet.settle()
        }
        func flush(_ server: HostedServer) throws {
            let job = try #require(fleet[1].jobs.first { $0.server == server.uid })
            fleet[1].jobs.removeAll { $0.number == job.number }
            let segment = Samples.segment(of: server.uid, 1...server.core.durableIndex)
            kernel.engine.jobEnded(
                StorageOutcome(number: job.number, server: server.uid, result: .success(.flushed([segment]))))
            fleet.settle()
        }
        func released() -> [UInt64] {
            fleet[1].log.compactMap { if case .filesReleased(let oldest) = $0 { oldest } else { nil } }
        }
        close(1, with: servers[0..<2])
        close(2, with: servers[1..<3])
        #expect(Set(fleet[1].jobs.map(\.server)) == Set(servers[0..<2].map(\.uid)), "the oldest file first")
        try flush(servers[0])
        #expect(released().isEmpty)
        try flush(servers[1])
        #expect(released() == [2])
        #expect(fleet[1].jobs.map(\.server) == [servers[2].uid])
        try flush(servers[2])
        #expect(released() == [2, 3])
    }

    @Test(arguments: [(3, false), (4, true)])
    func `a busy member's flush waits for its snapshot unless it pins too many WAL files`(
        ownFiles: UInt64, isFlushed: Bool
    ) throws {
        var configuration = KernelConfiguration()
        (configuration.flushBytes, configuration.carryBytes) = (1, 0)
        let fleet = try KernelFleet(1, configuration: configuration)
        for name in ["a", "b"] { try fleet.start(name, on: [1]) }
        fleet[1].jobs = []
        let kernel = fleet[1].kernel
        let (other, busy) = (kernel.hostedServers[0], kernel.hostedServers[1])
        for sequence in 1...4 as ClosedRange<UInt64> {
            let server = sequence + ownFiles > 4 ? busy : other
            let share = WALFileContents.Share(
                server: server.uid, last: server.core.durableIndex, bytes: configuration.snapshotBytes)
            kernel.engine.logs.logFilesClosed([WALFileContents(sequence: sequence, shares: [share])])
            fleet.settle()
        }
        #expect(kernel.engine.logs.closedFileCount == 4)
        #expect(busy.log.work.isWritingSegments == isFlushed)
    }

    @Test(arguments: [(1_000, false), (64 << 20, true)])
    func `a few entries are copied out of a closed WAL file if that is cheap`(otherBytes: Int, leaves: Bool) throws {
        let fleet = try KernelFleet(1)
        try fleet.start("quiet", on: [1])
        let kernel = fleet[1].kernel
        let server = try #require(kernel.hostedServers.first)
        let shares = [
            WALFileContents.Share(server: server.uid, last: server.core.durableIndex, bytes: server.table.byteCount),
            WALFileContents.Share(server: ServerUID(high: .max, low: .max), last: 1, bytes: otherBytes),
        ]
        let before = fleet[1].log.count
        kernel.engine.logs.logFilesClosed([WALFileContents(sequence: 1, shares: shares)])
        fleet.settle()
        let rewritten = fleet[1].log.dropFirst(before).reduce(0) { count, record in
            if case .entries(let entries) = record { count + Int(entries.count) } else { count }
        }
        #expect(rewritten == (leaves ? Int(server.core.lastIndex.rawValue) : 0))
        #expect(kernel.engine.logs.closedFileCount == (leaves ? 0 : 1))
    }

    /// Makes six members write one command to each of 18 write-ahead log files. Returns, for each member, the numbers
    /// of the files after which the member was flushed.
    private func flushes(_ change: (inout KernelConfiguration) -> Void) throws -> [[UInt64]] {
        var configuration = KernelConfiguration()
        (configuration.carryBytes, configuration.serversPerExtraLogFile) = (0, 3)
        change(&configuration)
        let fleet = try KernelFleet(1, configuration: configuration)
        for number in 0..<6 { try fleet.start("c\(number)", on: [1]) }
        fleet[1].jobs = []
        let (kernel, client) = (fleet[1].kernel, fleet.client(of: fleet[1]))
        let servers = kernel.hostedServers.sorted { $0.uid < $1.uid }
        var command = ByteBuffer()
        Counter.Command(amount: 1).encode(into: &command)
        var flushes = servers.map { _ in [UInt64]() }
        for sequence in 1...18 as ClosedRange<UInt64> {
            for server in servers { _ = client.submit([command], to: server.uid) }
            fleet.settle()
            let shares = servers.map { WALFileContents.Share(server: $0.uid, last: $0.core.durableIndex, bytes: 1) }
            kernel.engine.logs.logFilesClosed([WALFileContents(sequence: sequence, shares: shares)])
            fleet.settle()
            while let job = fleet[1].jobs.popLast() {
                guard case .flush = job.work, let place = servers.firstIndex(where: { $0.uid == job.server }) else {
                    continue
                }
                flushes[place].append(sequence)
                let range = servers[place].log.flushed.next...servers[place].core.durableIndex
                let segment = Samples.segment(of: job.server, range, number: sequence)
                kernel.engine.jobEnded(
                    StorageOutcome(number: job.number, server: job.server, result: .success(.flushed([segment]))))
                fleet.settle()
            }
            #expect(kernel.engine.logs.closedFileCount <= 6)
        }
        return flushes
    }

    @Test func `a node with many writing members retains more WAL files, and staggers their flushes`() throws {
        let flushes = try flushes { _ in }
        #expect(Set(flushes) == Set((1...6).map { [$0, $0 + 6, $0 + 12] }))
    }

    @Test func `an explicit logFilesBehind setting is not increased for many writing members`() throws {
        #expect(try flushes { $0.logFilesBehind = 4 }.allSatisfy { $0 == [5, 10, 15] })
    }
}
