import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaLog

@Suite struct ReclaimingTests: LogScenario {
    let store = makeStore()

    /// Begins a round with 2,000 stored bytes.
    init() throws {
        try writeSegment()
        try writeSegment()
        check(after: 0)
    }

    private func check(after seconds: Int, fitsInReserve: Bool = true) {
        advance(seconds: seconds)
        store.checkDiskUse(of: server) { fitsInReserve }
    }

    @Test func `a wasteful server takes a snapshot, drops its tail and rewrites its segments after a round`() throws {
        check(after: 149)
        #expect(host.events.drain() == [])
        check(after: 1)
        #expect(host.events.drain() == ["reclaim started"])
        #expect(server.wantsSnapshot)
        try takeSnapshot()
        #expect(server.base == 20)
        #expect(jobs == ["major compaction"])
    }

    @Test func `a round also ends when the node has applied enough bytes`() {
        server.append(1)
        host.appliedBytes = 256_000
        check(after: 1)
        #expect(log.reclaiming.tailLimit == 20 && log.reclaiming.isInRound)
    }

    @Test func `an idle server with mostly live data begins no round until it is resumed`() {
        #expect(!store.resumeReclaiming(of: server))
        server.liveData.bytes = 1_000
        check(after: 150)
        #expect(!server.wantsSnapshot && !log.reclaiming.isInRound)
        #expect(store.resumeReclaiming(of: server))
        check(after: 1)
        #expect(log.reclaiming.isInRound)
    }

    @Test(arguments: [false, true])
    func `a tight disk is reclaimed sooner if the reserve can hold the rewrite`(fits: Bool) {
        server.liveData.bytes = 1_000
        host.isDiskTight = true
        check(after: 10, fitsInReserve: fits)
        #expect(server.wantsSnapshot == fits)
    }

    @Test func `only one server at a time takes a snapshot to measure its state`() {
        let other = host.addServer()
        other.append(20)
        store.checkDiskUse(of: other) { true }
        for server in host.servers { server.liveData = (2_000, isFromMachine: false) }
        check(after: 150)
        store.checkDiskUse(of: other) { true }
        #expect(server.wantsSnapshot && !other.wantsSnapshot)
    }

    @Test(arguments: [false, true])
    func `a server that is stopped or cannot take snapshots reclaims nothing`(isStopped: Bool) {
        if isStopped { server.isStopped = true } else { server.canSnapshot = false }
        check(after: 150)
        #expect(!server.wantsSnapshot && !log.reclaiming.isInRound)
    }

    @Test func `the first round after recovery is short and begins after the replay`() {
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

    @Test func `a tight disk does not make a server rewrite only live data`() {
        server.liveData.bytes = 2_000
        host.isDiskTight = true
        check(after: 10)
        #expect(host.events.drain() == [])
    }
}
