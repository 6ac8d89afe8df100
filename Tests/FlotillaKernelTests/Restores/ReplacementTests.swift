import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a restore beside the running cluster `c`, whose counter is at 1. The backup's counter is at 1,000.
@Suite struct ReplacementTests {
    private let fleet: KernelFleet
    private let old: HostedServer
    private let leader: Int

    init() throws {
        fleet = try KernelFleet.healing("aaaa")
        try fleet.create(on: [1, 2, 3])
        leader = try #require(fleet.leader(of: "c"))
        old = try #require(fleet.server("c", on: leader))
        try #require(try fleet.add(1, at: leader) == 1)
    }

    private func total() throws -> Int64? {
        try #require(
            fleet.run {
                let core = fleet.leader(of: "c").flatMap { fleet.server("c", on: $0)?.core }
                return core?.readyToServe == true && core?.endIndex == nil
            })
        return try fleet.add(0, at: try #require(fleet.leader(of: "c")))
    }

    private var isOldDeleted: Bool {
        !fleet.nodes.contains { $0.isRunning && $0.kernel.engine.hasAnything(of: old.clusterID) }
    }

    @Test func `a staged member is hidden, and is deleted when its client has gone`() throws {
        let restore = try StagedRestore(on: leader, of: fleet)
        fleet.run(milliseconds: 30_000)
        let overview = fleet[leader].kernel.overview()
        #expect(overview.servers.map(\.uid) == [old.uid] && overview.restores.map(\.state) == ["staged"])
        #expect(try total() == 1)
        fleet.close(try #require(restore.client.link), of: fleet[leader])
        #expect(fleet.run(atMost: 11_000) { restore.server == nil })
        #expect(try total() == 1)
    }

    @Test(arguments: [1, 4])
    func `the nodes finish a decided replacement without the client`(node: Int) throws {
        let restore = try StagedRestore(on: node, of: fleet)
        restore.send(restore.decision(replacing: old, others: [2, 3]))
        fleet.close(try #require(restore.client.link), of: fleet[node])
        #expect(fleet.run { isOldDeleted && fleet.voters().sorted() == [node, 2, 3].sorted() })
        #expect(try total() == 1_000)
        #expect(fleet[node].restores == [:] && fleet[node].kernel.restoredServers.isEmpty)
    }

    @Test func `a replacement does not wait for an old member whose node is down`() throws {
        let down = leader % 3 + 1
        fleet.kill(fleet[down])
        let restore = try StagedRestore(on: 4, of: fleet)
        #expect(restore.decide(restore.decision(replacing: old)) == .done)
        try fleet.restart(fleet[down])
        #expect(fleet.run { isOldDeleted })
        #expect(try total() == 1_000)
    }

    @Test func `the name stays taken until the leases have run out, also while the staging node is down`() throws {
        let restore = try StagedRestore(on: 4, of: fleet)
        restore.send(restore.decision(replacing: old, pause: 5_000))
        try #require(fleet.run { isOldDeleted })
        fleet.run(milliseconds: 4_000)
        let search = try fleet.search(at: 1)
        #expect(fleet.leader(of: "c") == nil && search.holder?.isStaged == true && search.holder?.isAlive == false)
        fleet.kill(fleet[4])
        fleet.run(milliseconds: 5_000)
        #expect(try fleet.search(at: 1).isRegistered)
        try fleet.restart(fleet[4])
        #expect(try total() == 1_000)
    }

    @Test func `a node that restarts before the deletion never deletes the old cluster`() throws {
        let restore = try StagedRestore(on: 4, of: fleet)
        for other in 1...3 { fleet.cut(fleet[4], fleet[other]) }
        restore.send(restore.decision(replacing: old))
        try #require(fleet.run { fleet[4].restores?.count == 1 })
        fleet.kill(fleet[4])
        try fleet.restart(fleet[4])
        fleet.run(milliseconds: 60_000)
        #expect(fleet[4].kernel.overview().restores.first?.note.contains("whether that was deleted") == true)
        fleet.heal()
        #expect(fleet.run(atMost: 20_000) { restore.server == nil })
        #expect(try total() == 1)
        #expect(fleet.ask(.deleteCluster(old.uid, timeoutMilliseconds: 5_000), at: leader) == .done)
        #expect(try fleet.run { (try? fleet.search(at: 1).isRegistered) == false } && fleet.search(at: 1).holder == nil)
    }

    @Test(arguments: [true, false])
    func `an upload survives a restart of the node, unless entries were lost`(isDurable: Bool) throws {
        var restore = try StagedRestore(on: 4, of: fleet)
        let decision = restore.decision(replacing: old)
        fleet.kill(fleet[4])
        fleet[4].log.removeAll { record in
            switch record {
            case .lastApplied(let uid, _): uid == restore.uid
            case .entries(let entries): entries.uid == restore.uid && !isDurable
            default: false
            }
        }
        try fleet.restart(fleet[4])
        fleet.run(milliseconds: 500)
        restore.client = fleet.client(of: fleet[4])
        #expect(restore.decide(decision)?.failure?.code == (isDurable ? nil : .invalidArgument))
        #expect(try total() == (isDurable ? 1_000 : 1))
    }

    @Test func `a decision for an earlier term deletes nothing, and can be made again`() throws {
        let restore = try StagedRestore(on: 4, of: fleet)
        let (stale, next) = (restore.decision(replacing: old), leader % 3 + 1)
        try #require(
            fleet.ask(.transferLeadership(old.uid, to: fleet[next].name, timeoutMilliseconds: 5_000), at: leader)
                == .done)
        #expect(restore.decide(stale)?.failure?.code == .noLeader)
        #expect(try total() == 1)
        #expect(restore.decide(restore.decision(replacing: fleet.server("c", on: next))) == .done)
        #expect(try total() == 1_000)
    }

    @Test(arguments: [[1, 2], [4, 4], [4, 1]])
    func `only one of two concurrent replacements succeeds`(nodes: [Int]) throws {
        let restores = try nodes.enumerated().map { place, node in
            try StagedRestore(total: Int64(1_000 + place), id: UInt64(60 + place), on: node, of: fleet)
        }
        let asked = restores.map { $0.send($0.decision(replacing: old)) }
        #expect(fleet.run { zip(restores, asked).allSatisfy { $0.client.response($1) != nil } })
        let winners = restores.indices.filter { restores[$0].client.response(asked[$0]) == .done }
        try #require(winners.count == 1)
        #expect(try total() == Int64(1_000 + winners[0]) && restores[1 - winners[0]].server == nil)
    }

    @Test func `a restore that replaces nothing gives way to the cluster that has the name`() throws {
        let restore = try StagedRestore(on: 4, of: fleet)
        #expect(restore.decide(restore.decision())?.failure?.code == .clusterExists)
        #expect(try total() == 1 && restore.server == nil)
    }

    @Test func `the name is held between a deletion that comes first and the upload`() throws {
        let restore = try StagedRestore(total: nil, on: 1, of: fleet)
        var deletion = restore.decision(replacing: old)
        deletion.members = nil
        #expect(restore.decide(deletion) == .done)
        #expect(try fleet.run { isOldDeleted } && fleet.search(at: 2).holder?.isStaged == true)
        try restore.upload([TestClient.addition(7)])
        #expect(restore.decide(restore.decision()) == .done)
        #expect(try total() == 7)
    }
}
