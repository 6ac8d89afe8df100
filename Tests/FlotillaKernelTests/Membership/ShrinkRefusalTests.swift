import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests the cases in which a shrink to a member is rejected.
@Suite struct ShrinkRefusalTests {
    private let fleet: KernelFleet

    init() throws { fleet = try KernelFleet(1) }

    /// Shrinks the cluster to its member on node 1, and returns the error, or `nil` if the shrink succeeded.
    private func refusal(_ name: String) throws -> FlotillaError? {
        let cluster = try ClusterName(name)
        do { _ = try fleet[1].kernel.shrink(cluster) } catch { return error }
        return nil
    }

    /// The member's restore from an archive was interrupted, so its cluster has no leader, just like a cluster that has
    /// lost its majority.
    @Test func `a shrink to a partially restored member is rejected, and the member never becomes leader`() throws {
        let restore = try StagedRestore("r", on: 1, of: fleet)
        #expect(try refusal("r")?.code == .unknownCluster)
        fleet.run(milliseconds: 5_000)
        #expect(restore.server?.core.role == .follower)
    }

    @Test func `a shrink to a stopped member is rejected with an error that says so`() throws {
        try fleet.start("c", on: [1])
        #expect(fleet[1].kernel.stopServer(of: try ClusterName("c")) == nil)
        fleet.run(milliseconds: 100)
        let error = try #require(try refusal("c"))
        #expect(error.code == .unknownServer && error.message.contains("stopped"))
    }

    @Test(arguments: [1, 2])
    func `a shrink must be forced if the member reaches a majority or a leader`(number: Int) throws {
        let (fleet, name) = (try KernelFleet(3), try ClusterName("c"))
        try fleet.start("c", on: [1, 2, 3])
        #expect(
            fleet.ask(.controlServer(name, .shrink, timeoutMilliseconds: 1_000), at: number)?.failure?.code == .refused)
        #expect(fleet.ask(.forceShrink(name, nil), at: number) == .done)
        #expect(fleet.run { fleet.voters() == [number] })
        #expect(fleet.members()?.intent == Intent(voters: 3, isManaged: false))
    }
}
