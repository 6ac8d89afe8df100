import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests two clusters with the same name. The duplicate is reported, and both clusters keep running.
@Suite struct DuplicateNameTests {
    private let fleet: KernelFleet

    init() throws { fleet = try KernelFleet(3) }

    private func duplicateNames(at number: Int) throws -> [Located.Namesake]? {
        let request = ClientRequest.locate(cluster: try ClusterName("c"), waits: false, timeoutMilliseconds: 1_000)
        if case .located(let located)? = fleet.ask(request, at: number) { return located.namesakes }
        return nil
    }

    private func alerts() -> [Int] { fleet.nodes.map(\.kernel.duplicateNameCount) }

    private func reports(at number: Int) -> [Bool] {
        fleet[number].events.compactMap { if case .duplicateName(_, _, _, _, let single) = $0 { single } else { nil } }
    }

    @Test func `a duplicate cluster name is reported from when the nodes connect until it is deleted`() throws {
        let first = try fleet.start("c", on: [1, 2]).cluster
        try fleet.startDuplicate("c", on: [3])
        let second = try #require(fleet.server("c", on: 3))
        #expect(fleet.run { alerts() == [1, 1, 1] })
        #expect(
            try duplicateNames(at: 1) == [
                .init(cluster: second.creation.clusterID, node: fleet[3].name, isSingle: true)
            ])
        #expect(try duplicateNames(at: 3)?.map(\.cluster) == [first])
        fleet.run(milliseconds: 3_000)
        #expect(reports(at: 1) == [false])
        #expect(try fleet.add(1, at: 1) == 1 && fleet.add(5, at: 3) == 5)
        #expect(fleet.ask(.deleteCluster(second.uid, timeoutMilliseconds: 5_000), at: 3) == .done)
        #expect(try alerts() == [0, 0, 0] && duplicateNames(at: 1) == [])
    }

    @Test func `single-node stores with the same name are logged, but are not counted as duplicates`() throws {
        for number in 1...2 { try fleet.start("c", on: [number]) }
        #expect(fleet.run { reports(at: 1) == [true] && reports(at: 2) == [true] })
        #expect(try alerts() == [0, 0, 0] && duplicateNames(at: 1)?.map(\.isSingle) == [true])
    }

    @Test func `a member that missed its cluster's deletion is not reported as a duplicate name`() throws {
        try fleet.start("c", on: [1, 2, 3])
        fleet.kill(fleet[3])
        let uid = try #require(fleet.server("c", on: 1)).uid
        #expect(fleet.ask(.deleteCluster(uid, timeoutMilliseconds: 5_000), at: 1) == .done)
        try fleet.start("c", on: [1, 2])
        try fleet.restart(fleet[3])
        fleet.run(milliseconds: 3_000)
        #expect(fleet.hosts == [1, 2] && (1...3).flatMap(reports) == [])
        #expect(fleet.nodes.allSatisfy { $0.kernel.peers.allSatisfy(\.fleet.duplicateNames.isEmpty) })
    }
}
