import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests how long the leader of a deleted cluster waits for a client that reads its log.
@Suite struct DeletedLogTests {
    private let fleet: KernelFleet
    private let server: HostedServer
    private let archiver: TestClient
    private let deleter: TestClient

    /// Creates a cluster whose log an archiver has read completely.
    init() throws {
        fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        fleet.run(milliseconds: 500)
        let leader: Int
        (server, leader) = try fleet.servingLeader()
        (archiver, deleter) = (fleet.client(of: fleet[leader]), fleet.client(of: fleet[leader]))
        _ = read(from: server.applied.next)
    }

    private func read(from index: LogIndex) -> LogRead? {
        let request = archiver.ask(.archive(.readLog(server.uid, from: index, timeoutMilliseconds: 0)))
        fleet.run(milliseconds: 100)
        return if case .archive(.log(let read))? = archiver.response(request) { read } else { nil }
    }

    private func delete() -> UInt64 { deleter.ask(.deleteCluster(server.uid, timeoutMilliseconds: 10_000)) }

    @Test func `an archiver that has read all writes does not delay the deletion`() {
        let deletion = delete()
        #expect(fleet.run(atMost: 200) { deleter.response(deletion) == .done })
    }

    @Test func `the leader remains until the archiver has read the last write`() throws {
        let unread = server.applied.next
        #expect(try fleet.add(1, at: fleet.servingLeader().1) == 1)
        let deletion = delete()
        fleet.run(milliseconds: 1_000)
        #expect(deleter.response(deletion) == nil)
        let last = try #require(read(from: unread))
        #expect(last.entries.readableBytes > 0 && last.committed > unread)
        _ = read(from: last.committed.next)
        #expect(fleet.run(atMost: 200) { deleter.response(deletion) == .done })
    }

    @Test func `an archiver that has stopped reading delays the deletion by two seconds`() throws {
        #expect(try fleet.add(1, at: fleet.servingLeader().1) == 1)
        let deletion = delete()
        fleet.run(milliseconds: 1_900)
        #expect(deleter.response(deletion) == nil)
        #expect(fleet.run(atMost: 300) { deleter.response(deletion) == .done })
    }
}
