import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite("The catalogue of names")
struct CatalogueTests {
    /// Returns a fleet in which the only member of the cluster `c` is on node 3, which is down.
    private func fleetWithSilentCluster() throws -> KernelFleet {
        let fleet = try KernelFleet.healing("aaa")
        try fleet.create(size: 1, on: [3])
        fleet.kill(fleet[3])
        return fleet
    }

    @Test(arguments: [ClientRequest.StartCluster.Mode.chosen, .named])
    func `an unreachable cluster keeps its name`(mode: ClientRequest.StartCluster.Mode) throws {
        let fleet = try fleetWithSilentCluster()
        #expect(try fleet.search(at: 1).obstacle.hasPrefix("cluster c exists, but is unreachable"))
        #expect(try fleet.tryStart(id: 2, on: [1, 2], mode)?.failure?.code == .clusterExists)
        #expect(try fleet.run { fleet.hosts == [] } && fleet.search(at: 2).isRegistered)
    }

    @Test func `a name survives a rebuild of the catalogue until an operator forgets the cluster`() throws {
        let fleet = try fleetWithSilentCluster()
        let name = try ClusterName("c")
        #expect(fleet.ask(.forgetCluster(name, isForced: false), at: 1)?.failure?.code == .refused)
        for number in [1, 3] { try fleet.replaceDisk(number) }
        #expect(try fleet.search("d", at: 2).obstacle.contains("n1 (its earlier disk), n3 (its earlier disk)"))
        for number in [1, 3] { fleet.ask(.rebuildNode(fleet[number].name), at: 2) }
        #expect(try fleet.run { fleet.hasCatalogue(at: 1) } && fleet.search(at: 1).isRegistered)
        #expect(fleet.ask(.forgetCluster(name, isForced: false), at: 1) == .done)
        try fleet.create()
        #expect(fleet.ask(.forgetCluster(name, isForced: true), at: 1)?.failure?.code == .refused)
    }

    @Test func `only the catalogue's leader lists names, including a cluster that no node hosts`() throws {
        let fleet = try fleetWithSilentCluster()
        try fleet.replaceDisk(3)
        try #require(fleet.run { fleet.hasCatalogue(at: 1) })
        let lists = (1...3).compactMap { number -> [String]? in
            guard case .clusters(let page)? = fleet.ask(.listNames(after: nil), at: number) else { return nil }
            return page.clusters.map(\.name.description)
        }
        #expect(lists == [["c"]])
    }

    @Test func `clusters can be created while a zone is down`() throws {
        let fleet = try KernelFleet.healing("aabbcc")
        try fleet.create()
        for number in [1, 2] { fleet.kill(fleet[number]) }
        try fleet.create("d", at: 3)
        for number in [1, 2] { try fleet.restart(number) }
        #expect(fleet.run { fleet.voters(of: "d").map { ($0 + 1) / 2 } == [1, 2, 3] })
    }

    @Test func `a start in named mode works without the catalogue, and is registered later`() throws {
        let fleet = try KernelFleet.healing("aaa")
        try fleet.create("d")
        for number in [1, 2] { fleet.kill(fleet[number]) }
        #expect(try fleet.tryStart(id: 1, on: [3], .chosen)?.failure?.code == .clusterNotFormed)
        #expect(try fleet.tryStart(id: 2, on: [3], .named)?.started != nil)
        for number in [1, 2] { try fleet.restart(number) }
        let name = try ClusterName("c")
        #expect(
            fleet.run {
                fleet[1].kernel.catalogueServer?.catalogue?.clusters(named: name) == [ClusterID(high: 1, low: 2)]
            })
    }

    @Test func `the name of a cluster that was deleted while the catalogue had no leader is released`() throws {
        let fleet = try KernelFleet.healing("aaa")
        try fleet.create(size: 1, on: [3])
        for number in [1, 2] { fleet.kill(fleet[number]) }
        #expect(
            fleet.ask(.deleteCluster(try fleet.servingLeader().server.uid, timeoutMilliseconds: 5_000), at: 3) == .done)
        for number in 1...3 { try fleet.restart(number) }
        try #require(fleet.run { fleet.hasCatalogue(at: 3) })
        try fleet.create(at: 3)
    }

    @Test func `a deleted cluster's name is released even if the node has discarded the tombstone`() throws {
        let fleet = try KernelFleet.healing("aaa") { $0.deletionsMax = 1 }
        try fleet.create(size: 1, on: [3])
        for number in [1, 2] { fleet.kill(fleet[number]) }
        for name in ["c", "d"] {
            if name == "d" { try fleet.start(name, on: [3]) }
            let server = try #require(fleet.server(name, on: 3))
            #expect(fleet.ask(.deleteCluster(server.uid, timeoutMilliseconds: 5_000), at: 3) == .done)
        }
        try #require(fleet.run { fleet[3].kernel.deletions.droppedAt > 0 })
        for number in [1, 2] { try fleet.restart(number) }
        try #require(fleet.run { fleet.hasCatalogue(at: 3) })
        #expect(try !fleet.search(at: 3).isRegistered)
    }

    @Test(arguments: [false, true])
    func `deleting the last member releases the name, unless a node is unreachable`(isSilent: Bool) throws {
        let fleet = try KernelFleet.healing("aaa")
        try fleet.create()
        if isSilent { fleet.kill(fleet[3]) }
        for action in [ServerControl.stop, .delete] {
            for number in 1...(isSilent ? 2 : 3) {
                #expect(
                    fleet.ask(.controlServer(try ClusterName("c"), action, timeoutMilliseconds: 1_000), at: number)
                        == .done)
            }
        }
        #expect(try fleet.search(at: 1).isRegistered == isSilent)
    }

    @Test func `clients can neither list nor address the catalogue's members`() throws {
        let fleet = try KernelFleet.healing("a")
        try fleet.create()
        let (kernel, client) = (fleet[1].kernel, fleet.client(of: fleet[1]))
        let uid = try #require(kernel.catalogueServer).uid
        #expect(kernel.overview().servers.count == 1 && kernel.servers(after: nil).servers.count == 1)
        #expect(!kernel.versions.machines.contains { $0.name == Catalogue.registryName })
        #expect(fleet.ask(.deleteCluster(uid, timeoutMilliseconds: 100), at: 1)?.failure?.code == .refused)
        #expect(client.rejection(client.add(1, to: uid)[0])?.code == .unknownServer)
    }

    @Test func `the catalogue moves off its founding node when that node is decommissioned`() throws {
        let fleet = try KernelFleet.healing("aa")
        try fleet.create(size: 1, on: [2])
        fleet.mark(1, .leaving, at: 1)
        #expect(fleet.run { fleet.mark(1, .empty, at: 1)?.roster != nil })
        fleet.kill(fleet[1])
        try fleet.create("d", at: 2)
    }

    @Test func `a single node with only a private store creates no catalogue`() throws {
        let fleet = try KernelFleet.healing("a")
        #expect(try fleet.search(at: 1).isFromBlankNode && fleet.tryStart(id: 1, on: [1], .private)?.started != nil)
        fleet.run(milliseconds: 3_000)
        #expect(!fleet[1].kernel.isFounded)
    }
}
