import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a node that has a `lost` member of one cluster and a member of a newer cluster with the same name, as after a
/// restore from a backup.
@Suite struct LostDuplicateNameTests {
    private let fleet: KernelFleet
    private let name: ClusterName

    init() throws {
        fleet = try KernelFleet(1)
        name = try ClusterName("c")
        try fleet.start("c", on: [1])
        let old = try #require(fleet.server("c", on: 1)).uid
        fleet.run(milliseconds: 100)
        fleet.kill(fleet[1])
        try fleet.restart(fleet[1], corrupted: [old])
        fleet.run(milliseconds: 100)
        try #require(fleet[1].kernel.servers[lost: old] != nil && fleet.server("c", on: 1) == nil, "not as planned")
    }

    @Test func `deleting by name deletes the lost member first, and keeps the newer cluster's member`() throws {
        try fleet.start("c", on: [1])
        #expect(try fleet.add(7, at: 1) == 7)
        try fleet[1].kernel.deleteServer(of: name)
        #expect(fleet[1].kernel.servers.lost.isEmpty)
        try #require(fleet.server("c", on: 1) != nil, "all that was acknowledged is deleted")
        #expect(try fleet.add(1, at: 1) == 8)
        try fleet[1].kernel.deleteServer(of: name)
        #expect(fleet.server("c", on: 1) == nil)
    }

    @Test func `deleting a staged member keeps the lost member`() throws {
        let restore = try StagedRestore(on: 1, of: fleet)
        #expect(
            fleet.ask(.fleet(.controlServer(name, restore.uid, .delete, timeoutMilliseconds: 1_000)), at: 1) == .done)
        #expect(restore.server == nil)
        #expect(fleet[1].kernel.servers.lost.count == 1, "its files may be the last copy")
    }
}
