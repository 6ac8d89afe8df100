import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests listing a node's members in all states, and control requests that address a member by its UID.
@Suite struct ServerListTests {
    private let fleet: KernelFleet
    private let name: ClusterName

    init() throws {
        fleet = try KernelFleet(2)
        name = try ClusterName("c")
    }

    private func inspect(_ cluster: ClusterID?, at number: Int) throws -> ServerPage {
        try #require(fleet.ask(.fleet(.inspectCluster(name, cluster)), at: number)?.page)
    }

    private func control(_ uid: ServerUID, _ action: ServerControl) -> ClientResponse? {
        fleet.ask(.fleet(.controlServer(name, uid, action, timeoutMilliseconds: 1_000)), at: 1)
    }

    @Test func `the member list has running, stopped, lost and removed members, sorted by name`() throws {
        for cluster in ["e", "b", "a"] { try fleet.start(cluster, on: [1]) }
        for cluster in ["d", "c"] { try fleet.start(cluster, on: [2, 1]) }
        fleet.kill(fleet[1])
        try fleet.restart(fleet[1], corrupted: [try #require(fleet.server("a", on: 1)).uid])
        fleet.run(milliseconds: 2_000)
        #expect(try fleet.changeMembers(.remove(ServerID("c@n1")))?.changed != nil)
        #expect(fleet.ask(.controlServer(try ClusterName("b"), .stop, timeoutMilliseconds: 1_000), at: 1) == .done)
        fleet.run(milliseconds: 500)
        let page = try #require(fleet.ask(.fleet(.listServers(after: nil)), at: 1)?.page)
        let follows = fleet.leader(of: "d") == 2
        #expect(page.servers.map(\.name.description) == ["a", "b", "c", "d", "e"] && !page.more)
        #expect(page.servers.map(\.state) == [.lost, .stopped, .removed, follows ? .running : .leading, .leading])
        #expect(fleet.ask(.fleet(.listServers(after: name)), at: 1)?.page?.servers == Array(page.servers[3...]))
    }

    @Test func `a member's summary contains its leader, last index, last term and applied index`() throws {
        try fleet.start("c", on: [1, 2])
        #expect(try fleet.add(1, at: 1) == 1)
        fleet.run(milliseconds: 200)
        let (summary, server) = (
            try #require(inspect(nil, at: 2).servers.first), try #require(fleet.server("c", on: 2))
        )
        #expect(try summary.uid == server.uid && summary.leader == ServerID("c@n1") && summary.isAlive)
        #expect(summary.lastIndex == 2 && summary.lastTerm == 1 && summary.applied == 2)
    }

    @Test(arguments: [true, false])
    func `deleting a cluster is reported as deleted, but deleting a member is not`(hasEnded: Bool) throws {
        let cluster = try fleet.start("c", on: [1]).cluster
        let uid = try #require(fleet.server("c", on: 1)).uid
        #expect(try !inspect(cluster, at: 1).isDeleted && !inspect(cluster, at: 2).isDeleted)
        let answer =
            hasEnded ? fleet.ask(.deleteCluster(uid, timeoutMilliseconds: 5_000), at: 1) : control(uid, .delete)
        #expect(answer == .done)
        #expect(try inspect(cluster, at: 1) == ServerPage(servers: [], isDeleted: hasEnded))
    }

    @Test func `a request with a deleted member's UID does not affect a new member with the same name`() throws {
        try fleet.start("c", on: [1])
        let old = try #require(fleet.server("c", on: 1)).uid
        #expect(control(old, .delete) == .done && fleet.hosts == [])
        try fleet.start("c", on: [1])
        #expect(control(old, .delete) == .done)
        for action in [ServerControl.stop, .restart, .shrink] {
            #expect(control(old, action)?.failure?.code == .unknownServer)
        }
        #expect(try fleet.add(1, at: 1) == 1)
        #expect(control(try #require(fleet.server("c", on: 1)).uid, .stop) == .done && fleet.hosts == [])
    }

    @Test func `a lost member is deleted only by a request with its own UID`() throws {
        try fleet.start("c", on: [1])
        let uid = try #require(fleet.server("c", on: 1)).uid
        fleet.kill(fleet[1])
        try fleet.restart(fleet[1], corrupted: [uid])
        #expect(try control(ServerUID(high: 1, low: 1), .delete) == .done && inspect(nil, at: 1).servers.count == 1)
        #expect(try control(uid, .delete) == .done && inspect(nil, at: 1).servers == [])
    }
}
