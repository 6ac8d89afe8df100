import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests how much of a busy cluster's load is written to the write-ahead log before the command of a quiet cluster.
@Suite struct BusyNeighbourTests {
    private let fleet: KernelFleet
    private let busy: HostedServer
    private let quiet: HostedServer
    private let client: TestClient

    init() throws {
        var configuration = KernelConfiguration()
        (configuration.logFileBytes, configuration.logFilesBehind, configuration.carryBytes) = (1 << 20, 0, 0)
        fleet = try KernelFleet(1, configuration: configuration)
        try fleet.start("busy", machine: "kv", on: [1])
        try fleet.start("quiet", machine: "counter", on: [1])
        busy = try #require(fleet.server("busy", on: 1))
        quiet = try #require(fleet.server("quiet", on: 1))
        client = fleet.client(of: fleet[1])
        fleet.run(milliseconds: 2_000)
        fleet[1].hasPromptDisk = false
    }

    private var entriesBeforeSync: Int { busy.core.lastIndex - busy.core.durableIndex }

    private func sync() {
        fleet.sync(fleet[1])
        fleet.settle()
    }

    private func useQuietCluster() {
        _ = client.add(1, to: quiet.uid)
        fleet.settle()
        sync()
    }

    @Test func `a cluster that writes alone appends all of its commands`() {
        _ = client.put(1_000, ofBytes: 10, to: busy.uid)
        fleet.settle()
        #expect(entriesBeforeSync == 1_000)
    }

    @Test(arguments: [(count: 2_000, bytes: 10, window: 512), (count: 4, bytes: 1 << 20, window: 1)])
    func `a quiet cluster waits for one window of the busy cluster`(count: Int, bytes: Int, window: Int) {
        useQuietCluster()
        let puts = client.put(count, ofBytes: bytes, to: busy.uid)
        let addition = client.add(1, to: quiet.uid)[0]
        fleet.settle()
        #expect(entriesBeforeSync == window)
        sync()
        #expect(client.number(addition) == 2 && entriesBeforeSync == window)
        for _ in 0..<3 { sync() }
        #expect(puts.map { client.results[$0]?.index } == (2..<count + 2).map { LogIndex(UInt64($0)) })
        #expect(client.link.flatMap { fleet[1].kernel.engine.links[$0] }?.openCommandBytes == 0)
    }

    @Test(arguments: [(isFlushing: false, window: 4), (isFlushing: true, window: 1)])
    func `a cluster whose flush is behind appends less for each sync`(isFlushing: Bool, window: Int) {
        _ = client.put(3, ofBytes: 1 << 20, to: busy.uid)
        fleet.settle()
        sync()
        if isFlushing {
            let share = WALFileContents.Share(server: busy.uid, last: busy.core.durableIndex, bytes: 1)
            fleet[1].kernel.engine.logs.logFilesClosed([WALFileContents(sequence: 1, shares: [share])])
            fleet.settle()
        }
        #expect(busy.log.work.isWritingSegments == isFlushing)
        _ = client.put(4, ofBytes: 1 << 20, to: busy.uid)
        fleet.settle()
        #expect(entriesBeforeSync == window)
    }

    @Test func `short frames also count against the window`() {
        useQuietCluster()
        for _ in 0..<700 { _ = client.put(ofBytes: 10, to: busy.uid) }
        fleet.settle()
        #expect(entriesBeforeSync == 512 && busy.delayed.count == 188)
    }
}
