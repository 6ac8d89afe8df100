import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaLog

@Suite struct ReclaimingTests: LogScenario {
    let store = makeStore()

    /// Stores 2,000 bytes in segments, and starts the period (a *round*) after which the member's disk usage is
    /// checked.
    init() throws {
        try writeSegment()
        try writeSegment()
        check(after: 0)
    }

    private func check(after seconds: Int, fitsInReserve: Bool = true) {
        advance(seconds: seconds)
        store.checkDiskUse(of: server) { fitsInReserve }
    }

    @Test func `a member with mostly obsolete data takes a snapshot and compacts its log and segments`() throws {
        check(after: 149)
        #expect(host.events.drain() == [])
        check(after: 1)
        #expect(host.events.drain() == ["reclaim started"])
        #expect(server.wantsSnapshot)
        try takeSnapshot()
        #expect(server.base == 20)
        #expect(jobs == ["major compaction"])
    }

    @Test func `disk usage is checked early once the node has applied enough bytes`() {
        server.append(1)
        host.appliedBytes = 256_000
        check(after: 1)
        #expect(log.reclaiming.tailLimit == 20 && log.reclaiming.isInRound)
    }

    @Test func `an idle member with mostly live data stops checking its disk usage until it is resumed`() {
        #expect(!store.resumeReclaiming(of: server))
        server.liveData.bytes = 1_000
        check(after: 150)
        #expect(!server.wantsSnapshot && !log.reclaiming.isInRound)
        #expect(store.resumeReclaiming(of: server))
        check(after: 1)
        #expect(log.reclaiming.isInRound)
    }

    @Test(arguments: [false, true])
    func `on a nearly full disk, space is reclaimed sooner if the reserve can hold the rewrite`(fits: Bool) {
        server.liveData.bytes = 1_000
        host.isDiskTight = true
        check(after: 10, fitsInReserve: fits)
        #expect(server.wantsSnapshot == fits)
    }

    @Test func `only one member at a time takes a snapshot to measure the size of its state`() {
        let other = host.addServer()
        other.append(20)
        store.checkDiskUse(of: other) { true }
        for server in host.servers { server.liveData = (2_000, isFromMachine: false) }
        check(after: 150)
        store.checkDiskUse(of: other) { true }
        #expect(server.wantsSnapshot && !other.wantsSnapshot)
    }

    @Test(arguments: [false, true])
    func `a member that is stopped or cannot take snapshots reclaims no disk space`(isStopped: Bool) {
        if isStopped { server.isStopped = true } else { server.canSnapshot = false }
        check(after: 150)
        #expect(!server.wantsSnapshot && !log.reclaiming.isInRound)
    }

    @Test func `the first disk usage check after recovery comes soon after the log has been replayed`() {
        var files = ServerFiles(uid: server.uid, directory: log.snapshots.directory)
        files.segments = log.segments
        host.servers = []
        host.addServer(files: files).append(20)
        server.hasReplayedLog = false
        check(after: 0)
        #expect(!log.reclaiming.isInRound)
        server.hasReplayedLog = true
        check(after: 0)
        check(after: 6)
        #expect(server.wantsSnapshot && !log.reclaiming.hasRecoveredSegments)
    }

    @Test func `low disk space does not make a member rewrite its files if all their data is live`() {
        server.liveData.bytes = 2_000
        host.isDiskTight = true
        check(after: 10)
        #expect(host.events.drain() == [])
    }
}
