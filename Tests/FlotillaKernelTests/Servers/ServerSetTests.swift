import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite struct ServerSetTests {
    @Test func `members keep their associated values while other members are added and removed`() throws {
        let fleet = try KernelFleet(1)
        for number in 0..<12 { try fleet.start("c\(number)", on: [1]) }
        let servers = fleet[1].kernel.hostedServers
        #expect(servers.count == 12)
        var set = ServerSet<Int>()
        var model: [Int: Int] = [:]
        var random = SplitMix64(seed: 3)
        for step in 0..<2_000 {
            let server = servers[Int(random.next() % 12)]
            if model[server.slot] == nil {
                set.insert(server, step)
                model[server.slot] = step
            } else {
                let wasThere = set.remove(server)
                #expect(wasThere)
                model[server.slot] = nil
            }
            #expect(!set.contains(server) == (model[server.slot] == nil))
            #expect(set.count == model.count)
            let noted = Dictionary(uniqueKeysWithValues: zip(set.servers.map(\.slot), set.notes))
            #expect(noted == model)
        }
        set.removeAll()
        let wasThere = set.remove(servers[0])
        #expect(set.isEmpty && !wasThere)
    }

    @Test func `deleted clusters are removed from the peers' shared sets, and the ping digests agree`() throws {
        let fleet = try KernelFleet(2)
        for number in 0..<20 { try fleet.start("c\(number)", on: [1, 2]) }
        for number in stride(from: 0, to: 20, by: 3) {
            let leader = try #require(fleet.leader(of: "c\(number)"))
            let server = try #require(fleet.server("c\(number)", on: leader))
            _ = fleet.client(of: fleet[leader]).ask(.deleteCluster(server.uid, timeoutMilliseconds: 5_000))
        }
        // 13 clusters and the catalogue remain.
        #expect(fleet.run { fleet.nodes.allSatisfy { $0.kernel.hostedServers.count == 14 } })
        fleet.run(milliseconds: 2_000)
        let peers = fleet.nodes.flatMap(\.kernel.peers)
        #expect(peers.count == 2)
        #expect(peers.allSatisfy { $0.sharedServers.count == 14 && $0.unlistedServers.isEmpty })
        #expect(peers[0].digest == peers[1].digest)
    }
}
