import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaLog

@Suite struct WALFileReleaseTests: LogScenario {
    var store = makeStore()

    @Test func `a WAL file is released once all members with entries in it have been flushed`() throws {
        server.append(10)
        host.addServer().append(12)
        closeWALFile(1)
        try finish("flush 1...12")
        #expect(host.records.drain() == [])
        try finish("flush 1...10")
        #expect(host.records.drain() == ["released before 2"])
    }

    @Test(arguments: [false, true])
    func `a snapshot releases a WAL file only if the snapshot refers to no entries`(needsEntries: Bool) throws {
        server.append(5)
        closeWALFile(1)
        try takeSnapshot(live: needsEntries ? 1 : 0)
        #expect(store.closedFileCount == (needsEntries ? 1 : 0))
    }

    @Test func `a member's few entries are appended to the WAL again when too many WAL files are retained`() {
        server.append(3)
        closeWALFile(1)
        closeWALFile(2)
        #expect(host.records.drain() == [])
        closeWALFile(3)
        #expect(host.records.drain() == ["entries 1...3", "released before 4"])
        #expect(jobs.isEmpty && server.sealCount == 1)
    }

    @Test func `entries that exceed the budget for appending to the WAL again are flushed`() {
        server.append(3)
        host.addServer().append(3)
        host.isWALAtLimit = true
        closeWALFile(1)
        #expect(host.records.drain() == ["entries 1...3"])
        #expect(jobs == ["flush 1...3"])
    }

    @Test func `the entries of a rarely written member are appended to the WAL again immediately`() {
        server.append(100)
        host.addServer().append(1)
        closeWALFile(1)
        #expect(host.records.drain() == ["entries 1...1"])
    }

    @Test func `the cluster's deletion entry and later entries are appended to the WAL again, not flushed`() throws {
        server.append(9)
        server.clusterEnd = 5
        host.isWALAtLimit = true
        closeWALFile(1)
        try finish("flush 1...4")
        #expect(host.records.drain() == ["entries 5...9", "released before 2"])
    }

    @Test func `no WAL file is retained for truncated entries`() throws {
        try writeSegment()
        server.append(5, committing: false)
        closeWALFile(1)
        truncate(from: 11)
        server.append(5)
        store.releaseLogFiles()
        #expect(host.records.drain() == ["truncated from 11", "released before 2"])
    }

    @Test(arguments: [false, true])
    func `a WAL file is retained for a quarantined member only if the member may recover`(mayComeBack: Bool) {
        let corruption = Corruption(file: "data", offset: 0, kind: .directory, isRefusal: mayComeBack)
        host.quarantined = [LostServer(uid: stranger, creation: nil, corruption: corruption)]
        store.logFilesClosed([WALFileContents(sequence: 1, shares: [.init(server: stranger, last: 1, bytes: 100)])])
        #expect(store.closedFileCount == (mayComeBack ? 1 : 0))
    }

    @Test func `on a node with many members, each closed WAL file flushes a different subset of them`() {
        let node = Self(store: makeStore(extraLogFiles: 1))
        node.server.append(5)
        node.host.addServer().append(6)
        let shares = node.host.servers.map { WALFileContents.Share(server: $0.uid, last: $0.last, bytes: 100) }
        node.store.logFilesClosed([WALFileContents(sequence: 1, shares: shares)])
        #expect(node.jobs == ["flush 1...5"])
        node.store.logFilesClosed([WALFileContents(sequence: 2, shares: shares)])
        #expect(node.jobs == ["flush 1...5", "flush 1...6"])
    }

    @Test func `no WAL file is retained for entries that were truncated while the file was being closed`() throws {
        server.append(5)
        store.logFilesClosed([WALFileContents(sequence: 1, shares: [.init(server: server.uid, last: 8, bytes: 800)])])
        server.append(3)
        store.flush(server, through: 5)
        try finish("flush 1...5")
        #expect(host.records.drain() == ["released before 2"])
    }

    @Test func `a flush releases its WAL file while another flush waits for disk space`() throws {
        server.append(10)
        closeWALFile(1)
        host.addServer().append(12)
        closeWALFile(2)
        try fail("flush 1...12", with: .diskFull)
        try finish("flush 1...10")
        #expect(host.records.drain() == ["released before 2"])
    }

    @Test func `a WAL file that is closed out of order terminates the node with an error`() {
        server.append(1)
        host.isWALAtLimit = true
        closeWALFile(2)
        _ = host.records.drain()
        closeWALFile(1)
        #expect(host.fatalErrors.map(\.code) == [.corrupt])
        #expect(host.records.drain() == [])
    }
}
