import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that a fleet remembers the names of its trees, so that a gateway does not replace a store with an empty one.
@Suite struct TreeNamesTests {
    private let fleet: KernelFleet

    init() throws {
        fleet = try KernelFleet(3)
        fleet.run(milliseconds: 200)
    }

    private func hadEarlierTree(at number: Int) throws -> Bool { try fleet.search(at: number).hadEarlierTree }

    private func delete() throws {
        let server = try #require(fleet.server("c", on: 1))
        _ = try #require(fleet.ask(.deleteCluster(server.uid, timeoutMilliseconds: 5_000), at: 1))
        #expect(fleet.run { fleet.server("c", on: 1) == nil })
    }

    @Test(arguments: ["tree", "counter"])
    func `all nodes remember a deleted tree across restarts, but no other cluster`(machine: String) throws {
        _ = try fleet.start("c", machine: machine, on: [1])
        #expect(try !hadEarlierTree(at: 2))
        try delete()
        for node in fleet.nodes { fleet.kill(node) }
        try fleet.restart(2)
        #expect(try hadEarlierTree(at: 2) == (machine == "tree"))
    }

    @Test func `a node learns the names that were used while it was down`() throws {
        fleet.kill(fleet[3])
        _ = try fleet.start("c", machine: "tree", on: [1])
        try delete()
        try fleet.restart(3)
        #expect(fleet.run { fleet[3].treeNames != nil })
        #expect(try hadEarlierTree(at: 3))
    }

    @Test func `a tree that replaces a deleted tree is known as a successor`() throws {
        _ = try fleet.start("c", machine: "tree", on: [1])
        try delete()
        _ = try fleet.start("c", machine: "tree", on: [2])
        #expect(try hadEarlierTree(at: 3) && fleet.search(at: 3).holder != nil)
    }
}
