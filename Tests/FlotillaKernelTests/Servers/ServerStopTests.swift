import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests stopping, starting and deleting individual members while their nodes keep running.
@Suite struct ServerStopTests {
    private let cluster: ClusterName
    private let fleet: KernelFleet

    init() throws {
        cluster = try ClusterName("c")
        fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        _ = try count(5)
    }

    private func leader() throws -> Int { try #require(fleet.leader(of: "c")) }
    private func follower() throws -> Int { try leader() % 3 + 1 }

    /// Adds `amount` to the counter through the current leader, and returns the new value.
    private func count(_ amount: Int64) throws -> Int64? {
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        let number = try leader()
        let client = fleet.client(of: fleet[number])
        let command = client.add(amount, to: try #require(fleet.server("c", on: number)).uid)[0]
        _ = fleet.run(atMost: 3_000) { client.number(command) != nil }
        return client.number(command)
    }

    private func control(_ number: Int, _ action: ServerControl, _ name: String = "c") throws -> ClientResponse? {
        let client = fleet.client(of: fleet[number])
        let request = client.ask(.controlServer(try ClusterName(name), action, timeoutMilliseconds: 2_000))
        _ = fleet.run(atMost: 3_000) { client.response(request) != nil }
        return client.response(request)
    }

    private func code(_ response: ClientResponse?) -> FlotillaError.Code? {
        if case .error(let error) = response { error.code } else { nil }
    }

    private func state(_ number: Int) throws -> String? {
        let client = fleet.client(of: fleet[number])
        guard case .nodeOverview(let overview)? = client.response(client.ask(.overview(after: nil, limit: 0))) else {
            return nil
        }
        return overview.servers.first { $0.cluster == cluster }?.state
    }

    @Test func `a stopped follower misses writes, and catches up soon after its start`() throws {
        let follower = try follower()
        #expect(try control(follower, .stop) == .done)
        #expect(try control(follower, .stop) == .done, "once more changes nothing")
        #expect(try state(follower) == "stopped")
        #expect(try count(1) == 6)
        fleet.run(milliseconds: 5_000)
        #expect(fleet.server("c", on: follower) == nil, "nobody starts it again")
        #expect(try control(follower, .start) == .done)
        #expect(
            fleet.run(atMost: 500) { fleet.server("c", on: follower)?.applied == fleet.server("c", on: 1)?.applied })
        let client = fleet.client(of: fleet[follower])
        let server = try #require(fleet.server("c", on: follower))
        #expect(client.number(client.query(server.uid, .local)) == 6)
        #expect(try code(control(follower, .start)) == .alreadyStarted)
    }

    @Test func `after the leader is stopped, another member is elected and acknowledged writes survive`() throws {
        let old = try leader()
        #expect(try control(old, .stop) == .done)
        #expect(fleet.run(atMost: 3_000) { fleet.leader(of: "c") != nil })
        #expect(try count(1) == 6)
        #expect(try control(old, .start) == .done)
        #expect(fleet.run { fleet.server("c", on: old)?.applied == fleet.server("c", on: old % 3 + 1)?.applied })
        #expect(try count(1) == 7)
    }

    @Test func `requests that wait for a member fail when the member is stopped`() throws {
        let number = try leader()
        for node in fleet.nodes { node.hasPromptDisk = false }
        let server = try #require(fleet.server("c", on: number))
        let client = fleet.client(of: fleet[number])
        let command = client.add(1, to: server.uid)[0]
        let query = client.query(server.uid, .consistent)
        let stop = client.ask(.controlServer(cluster, .stop, timeoutMilliseconds: 2_000))
        #expect(client.rejection(command)?.code == .outcomeUnknown)
        #expect(client.rejection(query)?.code == .unknownServer || client.number(query) == 5)
        #expect(client.response(stop) == nil, "what it has taken in is not durable yet")
        #expect(try code(control(number, .start)) == .busy)
        for node in fleet.nodes {
            node.hasPromptDisk = true
            fleet.sync(node)
        }
        #expect(fleet.run(atMost: 100) { client.response(stop) == .done })
        #expect(client.rejection(client.add(1, to: server.uid)[0])?.code == .unknownServer)
    }

    @Test func `a restarted member keeps its term and vote, so it cannot vote twice in a term`() throws {
        let number = try follower()
        let before = try #require(fleet.server("c", on: number))
        #expect(before.core.hardState.vote != nil)
        #expect(try control(number, .restart) == .done)
        let after = try #require(fleet.server("c", on: number))
        #expect(after !== before)
        #expect(after.core.hardState == before.core.hardState)
        #expect(after.core.lastIndex == before.core.lastIndex)
        #expect(fleet.run { after.applied == before.applied })
    }

    @Test func `nothing is lost when all members are restarted one after another`() throws {
        for number in 1...3 {
            #expect(try control(number, .restart) == .done)
            #expect(fleet.run { fleet.server("c", on: number)?.core.leader != nil })
        }
        #expect(try count(1) == 6)
        for number in 1...3 { #expect(try control(number, .stop) == .done) }
        fleet.run(milliseconds: 1_000)
        for number in 1...3 { #expect(try control(number, .start) == .done) }
        #expect(try count(1) == 7)
    }

    @Test(arguments: [false, true])
    func `a member starts again even if the restart request has timed out`(isStopped: Bool) throws {
        let number = try follower()
        let client = fleet.client(of: fleet[number])
        let leading = try leader()
        fleet[number].hasPromptDisk = false
        let command = fleet.client(of: fleet[leading]).add(1, to: try #require(fleet.server("c", on: leading)).uid)
        #expect(command.count == 1)
        fleet.run(milliseconds: 20)
        let asked = client.ask(.controlServer(cluster, .restart, timeoutMilliseconds: 100))
        fleet.run(milliseconds: 2_000)
        #expect(code(client.response(asked)) == .outcomeUnknown)
        #expect(fleet.server("c", on: number) == nil, "what it has taken in is not durable yet")
        if isStopped { _ = client.ask(.controlServer(cluster, .stop, timeoutMilliseconds: 100)) }
        fleet[number].hasPromptDisk = true
        fleet.sync(fleet[number])
        fleet.run(milliseconds: 2_000)
        #expect((fleet.server("c", on: number) == nil) == isStopped, "whoever asked last is obeyed")
    }

    @Test func `two waiting requests to stop a member both succeed, and the member stays stopped`() throws {
        let number = try follower()
        let server = try #require(fleet.server("c", on: number))
        let kernel = fleet[number].kernel
        // Start writing a snapshot chunk, which cannot be cancelled and therefore delays the stop.
        kernel.engine.logs.receiveOffer(
            of: SnapshotName(index: 90, term: 1), from: ServerUID(high: 9, low: 9), for: server)
        kernel.writeSampleChunk(for: server)
        let clients = (0..<2).map { _ in fleet.client(of: fleet[number]) }
        let asked = clients.map { $0.ask(.controlServer(cluster, .stop, timeoutMilliseconds: 2_000)) }
        #expect(clients[0].response(asked[0]) == nil && clients[1].response(asked[1]) == nil)
        let job = try #require(fleet[number].jobs.last)
        kernel.engine.jobEnded(
            StorageOutcome(number: job.number, server: server.uid, result: .success(.progress(.file(offset: 5)))))
        fleet.run(milliseconds: 100)
        #expect(clients[0].response(asked[0]) == .done && clients[1].response(asked[1]) == .done)
        #expect(fleet.server("c", on: number) == nil)
    }

    /// Starting earlier would be unsafe. The member would resume from the previous snapshot while its log is truncated
    /// for the new snapshot, and would receive notices of earlier writes without knowing about the truncation.
    @Test func `a member that is stopped during a snapshot can start only after the snapshot is written`() throws {
        let fleet = try KernelFleet(1)
        try fleet.start("c", on: [1])
        let kernel = fleet[1].kernel
        let server = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        _ = client.add(1, 2, to: server.uid)
        client.ask(.takeSnapshot(server.uid, timeoutMilliseconds: 5_000))
        let job = try #require(fleet[1].jobs.last)
        let name = server.creation.clusterName
        #expect(kernel.stopServer(of: name) == nil)
        #expect(kernel.startServer(of: name)?.code == .busy)
        let file = Samples.snapshot(of: server.uid, server.applied)
        kernel.engine.jobEnded(
            StorageOutcome(number: job.number, server: server.uid, result: .success(.snapshot(file))))
        fleet.settle()
        #expect(kernel.startServer(of: name) == nil)
    }

    @Test func `durability notices from before a member's restart do not confirm its new entries`() throws {
        let number = try follower()
        let old = try #require(fleet.server("c", on: number))
        let epoch = old.core.logEpoch.next
        let notice = DurableNotice.entries(old.uid, epoch: epoch, through: old.core.lastIndex, term: old.core.term)
        #expect(try control(number, .restart) == .done)
        #expect(try #require(fleet.server("c", on: number)).core.logEpoch > old.core.logEpoch)
        fleet[number].kernel.walCompleted([notice], status: fleet[number].status)
        fleet.run(milliseconds: 100)
        #expect(try count(1) == 6)
    }

    @Test func `a node restart also starts the members that were stopped`() throws {
        let number = try follower()
        #expect(try control(number, .stop) == .done)
        #expect(try count(1) == 6)
        fleet.kill(fleet[number])
        try fleet.restart(fleet[number])
        #expect(fleet.run { fleet.server("c", on: number)?.applied == fleet.server("c", on: number % 3 + 1)?.applied })
    }

    @Test func `a stopped member reserves its cluster's name, and its cluster can still be deleted`() throws {
        let number = try follower()
        #expect(try control(number, .stop) == .done)
        let client = fleet.client(of: fleet[number])
        #expect(try code(client.start("c", machine: "counter", on: ["n\(number)"])) == .clusterExists)
        let leading = try #require(fleet.server("c", on: try leader()))
        let deleter = fleet.client(of: fleet[try leader()])
        let deletion = deleter.ask(.deleteCluster(leading.uid, timeoutMilliseconds: 3_000))
        #expect(fleet.run { deleter.response(deletion) == .done })
        #expect(fleet.run { fleet.server("c", on: number) == nil && fleet[number].kernel.servers.stopped.isEmpty })
    }

    @Test func `a deleted member that is still in the configuration is replaced with an empty member`() throws {
        for stopped in [false, true] {
            let number = try follower()
            let old = try #require(fleet.server("c", on: number)).uid
            if stopped { #expect(try control(number, .stop) == .done) }
            #expect(try control(number, .delete) == .done)
            #expect(
                fleet.run {
                    guard let new = fleet.server("c", on: number), new.uid != old else { return false }
                    return new.core.committedConfiguration.isVoter(new.uid) && new.applied == new.core.lastIndex
                })
        }
        #expect(try count(1) == 6)
        #expect(try control(1, .delete, "nothing") == .done, "what is not there is gone")
        #expect(try code(control(1, .stop, "nothing")) == .unknownServer)
        #expect(try code(control(1, .start, "nothing")) == .unknownServer)
    }

    @Test func `a removed member is not recreated after its deletion, and its name can be reused`() throws {
        let number = try follower()
        let client = fleet.client(of: fleet[try leader()])
        let server = try #require(fleet.server("c", on: try leader()))
        let removal = client.ask(
            .changeMembers(server.uid, .remove(try ServerID("c@n\(number)")), waits: true, timeoutMilliseconds: 2_000))
        _ = fleet.run { client.response(removal) != nil }
        guard case .memberChanged = client.response(removal) else {
            Issue.record("not removed: \(String(describing: client.response(removal)))")
            return
        }
        fleet.run(milliseconds: 200)
        #expect(try control(number, .delete) == .done)
        fleet.run(milliseconds: 5_000)
        #expect(fleet.server("c", on: number) == nil)
        try fleet.start("c2", on: [number])
        let other = fleet.client(of: fleet[number])
        guard case .clusterStarted = try other.start("c", machine: "counter", on: ["n\(number)"]) else {
            Issue.record("the name is not free")
            return
        }
    }

    @Test func `the last of three members continues alone after a shrink`() throws {
        let number = try follower()
        for other in 1...3 where other != number { fleet.kill(fleet[other]) }
        fleet.run(milliseconds: 2_000)
        #expect(fleet.leader(of: "c") == nil)
        #expect(try control(number, .shrink) == .done)
        #expect(fleet.run(atMost: 1_000) { fleet.leader(of: "c") == number })
        #expect(try count(1) == 6)
        #expect(try #require(fleet.server("c", on: number)).core.configuration.members.count == 1)
        // The member remains the only member after a restart of its node.
        fleet.kill(fleet[number])
        try fleet.restart(fleet[number])
        #expect(try count(1) == 7)
        #expect(try code(control(number, .shrink, "nothing")) == .unknownCluster)
    }
}
