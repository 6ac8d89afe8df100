import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests the requests with which backup clients read snapshots and log entries.
@Suite struct ArchiveTests {
    private func started() throws -> (KernelFleet, HostedServer, TestClient) {
        let fleet = try KernelFleet(1)
        try fleet.start("c", machine: "counter", on: [1])
        let server = try #require(fleet.server("c", on: 1))
        fleet[1].jobs = []
        return (fleet, server, fleet.client(of: fleet[1]))
    }

    private func log(_ client: TestClient, _ number: UInt64) -> LogRead? {
        if case .archive(.log(let read))? = client.response(number) { read } else { nil }
    }

    private func news(_ client: TestClient, _ number: UInt64) -> SnapshotAnnouncements? {
        if case .archive(.announced(let news))? = client.response(number) { news } else { nil }
    }

    @Test func `a client reads committed entries, and waits for the next ones`() throws {
        let (fleet, server, client) = try started()
        _ = client.add(3, 4, to: server.uid)
        let all = client.ask(.archive(.readLog(server.uid, from: 1, timeoutMilliseconds: 1_000)))
        let read = try #require(log(client, all))
        let append = AppendEntries(
            term: server.core.term, previousIndex: .zero, previousTerm: .zero, commitIndex: .zero,
            count: Int(read.committed.rawValue))
        let entries = try ReceivedEntries(read.entries, following: append)
        #expect(entries.count == 3 && read.first == 1 && read.committed == server.applied)
        let next = client.ask(.archive(.readLog(server.uid, from: read.committed.next, timeoutMilliseconds: 1_000)))
        #expect(log(client, next) == nil)
        _ = client.add(5, to: server.uid)
        #expect(log(client, next)?.committed == read.committed.next)
        let late = client.ask(.archive(.readLog(server.uid, from: server.applied.next, timeoutMilliseconds: 500)))
        fleet.run(milliseconds: 600)
        let none = try #require(log(client, late))
        #expect(none.entries.readableBytes == 0 && none.committed == server.applied)
    }

    @Test func `a client that retries after busy gets the same snapshot even if a newer one exists`() async throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", machine: "kv", on: [1])
        let files = try await FleetFiles(fleet)
        let (server, client) = (try #require(fleet.server("c", on: 1)), fleet.client(of: fleet[1]))
        let request = ClientRequest.archive(.readSnapshot(server.uid, nil, .file(offset: 0)))
        #expect(await files.put("k", "first"))
        await files.snapshot(on: 1)
        let first = server.applied
        #expect(client.response(client.ask(request))?.failure?.code == .busy)
        await files.run(milliseconds: 10)
        #expect(await files.put("k", "second"))
        await files.snapshot(on: 1)
        let asked = client.ask(request)
        #expect(await files.run { client.response(asked) != nil })
        guard case .archive(.snapshot(let read))? = client.response(asked) else {
            Issue.record("no snapshot: \(String(describing: client.response(asked)))")
            return
        }
        #expect(read.name.index == first)
    }

    @Test func `entries are returned only when they are committed, and the start of the log is reported`() throws {
        let fleet = try KernelFleet(2)
        try fleet.start("c", machine: "counter", on: [1, 2])
        let leader = try #require(fleet.leader(of: "c"))
        let server = try #require(fleet.server("c", on: leader))
        let client = fleet.client(of: fleet[leader])
        fleet.cut(fleet[1], fleet[2])
        let committed = server.core.commitIndex
        _ = client.add(3, to: server.uid)
        let waits = client.ask(.archive(.readLog(server.uid, from: committed.next, timeoutMilliseconds: 60_000)))
        fleet.run(milliseconds: 100)
        #expect(server.core.lastIndex > committed && log(client, waits) == nil)
        fleet.heal()
        #expect(fleet.run(atMost: 5_000) { log(client, waits) != nil })
        fleet[leader].kernel.engine.step(server, .compacted(through: server.applied))
        let gone = client.ask(.archive(.readLog(server.uid, from: 1, timeoutMilliseconds: 1_000)))
        #expect(log(client, gone)?.first == server.applied.next && log(client, gone)?.entries.readableBytes == 0)
    }

    /// A client would conclude that the entries are unavailable if the reported start of the log were after them.
    @Test func `the reported start of the log is not after the entries in the response`() throws {
        let (fleet, server, client) = try started()
        _ = client.add(3, 4, to: server.uid)
        let last = server.applied
        let regions = server.table.regions(from: 1, through: last)
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 1...last))
        server.table.release(through: last)
        let asked = client.ask(.archive(.readLog(server.uid, from: 1, timeoutMilliseconds: 1_000)))
        let job = try #require(fleet[1].jobs.first)
        // Compact the log while the read from segments is in progress.
        fleet[1].kernel.engine.step(server, .compacted(through: last))
        fleet[1].kernel.engine.jobEnded(
            StorageOutcome(number: job.number, server: server.uid, result: .success(.read(regions))))
        fleet.settle()
        let read = try #require(log(client, asked))
        #expect(read.first == 1 && read.entries.readableBytes > 0)
    }

    @Test func `snapshots are announced to clients that wait, and to those that ask later`() throws {
        let (fleet, server, client) = try started()
        let first = client.ask(.archive(.watch(after: 0, timeoutMilliseconds: 1_000)))
        let number = try #require(news(client, first)).number
        #expect(news(client, first)?.isIncomplete == true, "nobody knows what there was before")
        let second = client.ask(.archive(.watch(after: number, timeoutMilliseconds: 60_000)))
        #expect(news(client, second) == nil)
        _ = client.add(3, to: server.uid)
        fleet[1].kernel.simulateSnapshot(Samples.snapshot(of: server.uid, server.applied), of: server)
        fleet.settle()
        let expected = SnapshotAnnouncements.Snapshot(
            cluster: server.creation.clusterName, server: server.uid,
            name: SnapshotName(index: server.applied, term: 1))
        #expect(news(client, second)?.snapshots == [expected])
        let later = client.ask(.archive(.watch(after: number, timeoutMilliseconds: 60_000)))
        #expect(news(client, later)?.snapshots == [expected])
        let none = client.ask(.archive(.watch(after: number + 1, timeoutMilliseconds: 500)))
        fleet.run(milliseconds: 600)
        #expect(news(client, none)?.snapshots == [])
    }

    /// Requests a snapshot chunk as `client`, and completes the resulting disk read with `bytes`.
    private func read(
        _ name: SnapshotName?, at offset: UInt64, _ bytes: String, of server: HostedServer, _ fleet: KernelFleet,
        _ client: TestClient
    ) throws -> SnapshotRead? {
        fleet[1].jobs = []
        let asked = client.ask(.archive(.readSnapshot(server.uid, name, .file(offset: offset))))
        if let job = fleet[1].jobs.first {
            let content = SnapshotPart.Content.file(bytes: ByteBuffer(string: bytes), length: 10)
            fleet[1].kernel.engine.jobEnded(
                StorageOutcome(number: job.number, server: server.uid, result: .success(.part(content))))
            fleet.settle()
        }
        guard case .archive(.snapshot(let part))? = client.response(asked) else { return nil }
        return part
    }

    @Test func `a snapshot is retained until the client has read all of it or has stopped reading`() throws {
        let (fleet, server, client) = try started()
        func takeSnapshot() -> SnapshotFile {
            _ = client.add(3, to: server.uid)
            let file = Samples.snapshot(of: server.uid, server.applied)
            fleet[1].kernel.simulateSnapshot(file, of: server)
            fleet.run(milliseconds: 100)
            return file
        }
        func isThere(_ file: SnapshotFile) -> Bool { server.log.snapshots.snapshots.contains(file) }
        let looked = takeSnapshot()
        let name = try #require(try read(nil, at: 0, "abc", of: server, fleet, client)).name
        #expect(name == SnapshotName(index: looked.index, term: looked.term))
        #expect(!server.log.clients.areReadingSnapshots, "who only looks which is the newest keeps nothing")
        let middle = try read(name, at: 3, "def", of: server, fleet, client)
        #expect(middle?.content == .file(bytes: ByteBuffer(string: "def"), length: 10))
        let second = takeSnapshot()
        #expect(isThere(looked))
        #expect(try read(name, at: 6, "ghij", of: server, fleet, client) != nil)
        #expect(!server.log.clients.areReadingSnapshots && !isThere(looked), "that was the last part")
        #expect(try read(name, at: 6, "", of: server, fleet, client)?.content == .gone)
        let other = SnapshotName(index: second.index, term: second.term)
        _ = try read(other, at: 3, "def", of: server, fleet, client)
        _ = takeSnapshot()
        #expect(isThere(second))
        fleet.run(milliseconds: 31_000)
        #expect(!isThere(second), "it is given up when nobody reads it any more")
    }

    @Test func `a snapshot is retained while a slow disk reads one of its chunks for a client`() throws {
        let (fleet, server, client) = try started()
        _ = client.add(3, to: server.uid)
        let file = Samples.snapshot(of: server.uid, server.applied)
        fleet[1].kernel.simulateSnapshot(file, of: server)
        fleet.run(milliseconds: 100)
        fleet[1].jobs = []
        let name = SnapshotName(index: file.index, term: file.term)
        let asked = client.ask(.archive(.readSnapshot(server.uid, name, .file(offset: 0))))
        let job = try #require(fleet[1].jobs.first)
        _ = client.add(3, to: server.uid)
        fleet[1].kernel.simulateSnapshot(Samples.snapshot(of: server.uid, server.applied), of: server)
        fleet.run(milliseconds: 31_000)
        let content = SnapshotPart.Content.file(bytes: ByteBuffer(string: "abc"), length: 10)
        fleet[1].kernel.engine.jobEnded(
            StorageOutcome(number: job.number, server: server.uid, result: .success(.part(content))))
        fleet.run(milliseconds: 1_000)
        #expect(client.response(asked) != nil)
        #expect(server.log.snapshots.snapshots.contains(file), "the client has not asked for the next chunk yet")
    }

    @Test func `pending snapshot and log reads fail when the member is deleted`() throws {
        let (fleet, server, client) = try started()
        fleet[1].kernel.simulateSnapshot(Samples.snapshot(of: server.uid, server.applied), of: server)
        fleet.settle()
        let reads = client.ask(.archive(.readSnapshot(server.uid, nil, .file(offset: 0))))
        let waits = client.ask(.archive(.readLog(server.uid, from: 99, timeoutMilliseconds: 60_000)))
        let gone = client.ask(
            .controlServer(server.creation.clusterName, .delete, timeoutMilliseconds: 1_000))
        fleet.run(milliseconds: 100)
        #expect(client.response(gone) == .done)
        for number in [reads, waits] {
            guard case .error? = client.response(number) else {
                Issue.record("it is never answered")
                continue
            }
        }
    }

    @Test func `a node overview is paginated and includes the commit latency histogram`() throws {
        let fleet = try KernelFleet(1)
        for number in 1...5 { try fleet.start("c\(number)", on: [1]) }
        let client = fleet.client(of: fleet[1])
        let uid = try #require(fleet.server("c1", on: 1)).uid
        fleet[1].hasPromptDisk = false
        let command = client.add(3, to: uid)[0]
        fleet.run(milliseconds: 20)
        fleet.sync(fleet[1])
        fleet[1].hasPromptDisk = true
        fleet.run(milliseconds: 20)
        #expect(client.number(command) == 3)
        var last: ServerID?
        var seen: [ServerID] = []
        for limit in [2, 2, 2] {
            guard
                case .nodeOverview(let page)? = client.response(
                    client.ask(.overview(after: last, limit: UInt32(limit))))
            else {
                Issue.record("no overview")
                return
            }
            seen += page.servers.map(\.id)
            last = page.servers.last?.id
            #expect(page.more == (seen.count < 5))
            let latency = try #require(page.histograms.first { $0.name == "commit_latency_nanoseconds" })
            #expect(latency.counts.reduce(0, +) == 1 && (15_000_000...40_000_000).contains(latency.sum))
        }
        #expect(try seen == (1...5).map { try ServerID("c\($0)@n1") })
    }
}
