import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests requests and queries that wait for a log entry to be applied, or that read a log entry.
@Suite struct WaitForEntryTests {
    private let fleet: KernelFleet
    private let leader: Int
    private let follower: Int
    private let server: ServerUID

    /// Creates a cluster in which one follower is partitioned and has missed the last command.
    init() throws {
        fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        leader = try #require(fleet.leader(of: "c"))
        follower = leader % 3 + 1
        server = try #require(fleet.server("c", on: leader)).uid
        let client = fleet.client(of: fleet[leader])
        #expect(client.number(client.add(5, to: server)[0]) == 5)
        fleet.run(milliseconds: 100)
        for other in 1...3 where other != follower { fleet.cut(fleet[follower], fleet[other]) }
        #expect(client.number(client.add(2, to: server)[0]) == 7)
    }

    private func catchUp() throws -> LogIndex {
        fleet.heal()
        let last = try #require(fleet.server("c", on: leader)).applied
        #expect(fleet.run { fleet.server("c", on: follower)?.applied == last })
        return last
    }

    @Test func `a local query waits only if it names an entry that is not applied yet`() throws {
        let client = fleet.client(of: fleet[follower])
        let behind = try #require(fleet.server("c", on: follower))
        let last = try #require(fleet.server("c", on: leader)).applied
        let waiting = client.query(behind.uid, .local, after: AppliedEntry(index: last))
        let early = client.query(behind.uid, .local, after: AppliedEntry(index: last.previous))
        #expect(client.number(client.query(behind.uid, .local)) == 5)
        #expect(client.number(early) == 5)
        #expect(client.number(waiting) == nil)
        _ = try catchUp()
        #expect(client.number(waiting) == 7)
        #expect(client.results[waiting].map { $0.index >= last } ?? false)
    }

    @Test func `a query that names an entry with the wrong term is rejected`() throws {
        let client = fleet.client(of: fleet[leader])
        let core = try #require(fleet.server("c", on: leader)).core
        let right = AppliedEntry(index: core.lastIndex, term: core.term)
        let wrong = AppliedEntry(index: core.lastIndex, term: core.term.next)
        for consistency in QueryConsistency.allCases {
            #expect(client.number(client.query(server, consistency, after: right)) == 7)
            #expect(client.rejection(client.query(server, consistency, after: wrong))?.code == .invalidArgument)
        }
    }

    @Test func `a consistent query waits for an entry that is not even committed`() throws {
        let client = fleet.client(of: fleet[leader])
        let next = try #require(fleet.server("c", on: leader)).core.lastIndex.next
        let waiting = client.query(server, .consistent, after: AppliedEntry(index: next))
        fleet.run(milliseconds: 200)
        #expect(client.number(waiting) == nil)
        _ = client.add(1, to: server)
        #expect(client.number(waiting) == 8)
    }

    @Test func `queries that wait for an entry do not use up the capacity for consistent queries`() throws {
        let client = fleet.client(of: fleet[leader])
        let waiting = (0...Limits.openCommandsPerConnection).map { _ in
            client.query(server, .local, after: AppliedEntry(index: 1_000))
        }
        #expect(waiting.compactMap { client.rejection($0)?.code } == [.busy])
        #expect(client.number(client.query(server, .consistent)) == 7)
    }

    @Test func `requests that wait for an entry that is never applied time out`() throws {
        let client = fleet.client(of: fleet[leader])
        let waiting = client.query(server, .leader, after: AppliedEntry(index: 1_000))
        let asked = client.ask(.awaitApplied(server, AppliedEntry(index: 1_000), timeoutMilliseconds: 500))
        fleet.run(milliseconds: 600)
        guard case .error(let error)? = client.response(asked) else {
            Issue.record("no answer")
            return
        }
        #expect(error.code == .timeout && error.message.contains("1000"))
        #expect(fleet.run(atMost: 31_000) { client.rejection(waiting)?.code == .timeout })
    }

    @Test func `a waiting leader query is rejected after the member has lost leadership`() throws {
        let client = fleet.client(of: fleet[leader])
        let waiting = client.query(server, .leader, after: AppliedEntry(index: 30))
        let target = (1...3).first { $0 != leader && $0 != follower } ?? 0
        fleet[leader].kernel.transferLeadership(
            of: try #require(fleet.server("c", on: leader)), to: try #require(fleet.server("c", on: target)).uid)
        #expect(fleet.run(atMost: 3_000) { fleet.leader(of: "c") == target })
        let other = fleet.client(of: fleet[target])
        for _ in 0..<30 { _ = other.add(1, to: try #require(fleet.server("c", on: target)).uid) }
        #expect(fleet.run(atMost: 1_000) { client.rejection(waiting)?.code == .notLeader })
    }

    @Test func `awaitApplied returns when the member applies the entry, and fails for the wrong term`() throws {
        let client = fleet.client(of: fleet[follower])
        let behind = try #require(fleet.server("c", on: follower))
        let core = try #require(fleet.server("c", on: leader)).core
        let entry = AppliedEntry(index: core.lastIndex, term: core.term)
        let asked = client.ask(.awaitApplied(behind.uid, entry, timeoutMilliseconds: 60_000))
        let other = AppliedEntry(index: core.lastIndex, term: core.term.next)
        let wrong = client.ask(.awaitApplied(behind.uid, other, timeoutMilliseconds: 60_000))
        #expect(client.response(asked) == nil && client.response(wrong) == nil)
        _ = try catchUp()
        #expect(client.response(asked) == .done)
        guard case .error(let error)? = client.response(wrong) else {
            Issue.record("no answer")
            return
        }
        #expect(error.code == .overwritten)
    }

    @Test func `a follower returns log entries with their terms, and nil for indexes outside its log`() throws {
        let client = fleet.client(of: fleet[follower])
        let behind = try #require(fleet.server("c", on: follower))
        func entry(_ index: LogIndex) -> ClientResponse? {
            client.response(client.ask(.readEntry(behind.uid, index, timeoutMilliseconds: 1_000)))
        }
        guard case .entryRead(let first?)? = entry(1), case .entryRead(let second?)? = entry(2) else {
            Issue.record("no entries")
            return
        }
        #expect(first.kind == .noop && first.index == 1 && first.command == nil)
        #expect(second.kind == .command && second.command == TestClient.addition(5) && second.term == first.term)
        #expect(entry(behind.core.lastIndex.next) == .entryRead(nil))
        #expect(entry(.zero) == .entryRead(nil))
    }

    @Test func `commands with the afterAppend reply mode are acknowledged before they are committed`() throws {
        let client = fleet.client(of: fleet[leader])
        for node in fleet.nodes { node.hasPromptDisk = false }
        let last = try #require(fleet.server("c", on: leader)).core.lastIndex
        let prefix = CommandPrefix(replyMode: .afterAppend)
        let numbers = client.submit([1, 2].map(TestClient.addition), prefix: prefix, to: server)
        #expect(numbers.map { client.results[$0]?.index } == [last.next, last.next.next])
        #expect(try #require(fleet.server("c", on: leader)).applied == last, "nothing is committed yet")
        #expect(numbers.allSatisfy { client.results[$0]?.reply.readableBytes == 0 })
    }

    @Test func `individual members can be started with explicit UIDs`() throws {
        let fleet = try KernelFleet(2)
        fleet.run(milliseconds: 50)
        let name = try ClusterName("c")
        let cluster = ClusterID(high: 5, low: 6)
        func request(_ uids: [UInt64], named: ClusterName, cluster: ClusterID) -> ClientRequest {
            .startServer(
                ClientRequest.StartServer(
                    cluster: cluster, name: named, machine: "counter", machineConfiguration: ByteBuffer(),
                    members: zip(fleet.nodes, uids).map {
                        ClientRequest.StartServer.Member(node: $0.name, uid: ServerUID(high: 1, low: $1))
                    }, timeoutMilliseconds: 1_000))
        }
        func code(_ response: ClientResponse?) -> FlotillaError.Code? {
            if case .error(let error) = response { error.code } else { nil }
        }
        let clients = fleet.nodes.map { fleet.client(of: $0) }
        for client in clients {
            #expect(client.response(client.ask(request([7, 8], named: name, cluster: cluster))) == .done)
        }
        fleet.run(milliseconds: 200)
        #expect(fleet.leader(of: "c") == nil, "nobody has told them to")
        let first = ServerUID(high: 1, low: 7)
        #expect(clients[0].response(clients[0].ask(.triggerElection(first))) == .done)
        #expect(fleet.run(atMost: 200) { fleet.leader(of: "c") == 1 })
        #expect(fleet.server("c", on: 2)?.uid == ServerUID(high: 1, low: 8))
        func again(_ uids: [UInt64], _ other: String) throws -> FlotillaError.Code? {
            let asked = request(uids, named: try ClusterName(other), cluster: ClusterID(high: 9, low: 9))
            return code(clients[0].response(clients[0].ask(asked)))
        }
        #expect(try again([7, 9], "d") == .alreadyStarted)
        #expect(try again([17, 17], "d") == .invalidArgument)
        #expect(try again([17, 18], "c") == .clusterExists)
        try fleet[1].kernel.deleteServer(of: name)
        #expect(try again([7, 9], "d") == .notNew)
    }
}
