import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaKernel

/// Servers that can't be made the only member of their cluster.
@Suite struct ShrinkRefusalTests {
    private let fleet: KernelFleet

    init() throws { fleet = try KernelFleet(1) }

    /// Why the server of a cluster can't be made the only member; `nil` if it was.
    private func refusal(_ name: String) throws -> FlotillaError? {
        let cluster = try ClusterName(name)
        do { _ = try fleet[1].kernel.shrink(cluster) } catch { return error }
        return nil
    }

    /// Its restore was cut off. The cluster has no leader, like one that has lost its majority.
    @Test func `a server with only a part of a restored state never leads`() throws {
        let client = fleet.client(of: fleet[1])
        let request = ArchiveRequest.RestoreServer(
            cluster: ClusterID(high: 60, low: 60), name: try ClusterName("r"), uid: ServerUID(high: 50, low: 50),
            machine: "counter", machineConfiguration: ByteBuffer(), timeoutMilliseconds: 1_000)
        let asked = client.ask(.archive(.restoreServer(request)))
        #expect(client.response(asked) == .done)
        #expect(try refusal("r")?.code == .invalidArgument)
        fleet.run(milliseconds: 5_000)
        #expect(fleet.server("r", on: 1) != nil && fleet.leader(of: "r") == nil)
    }

    @Test func `the error says that the server is stopped`() throws {
        try fleet.start("c", on: [1])
        #expect(fleet[1].kernel.stopServer(of: try ClusterName("c")) == nil)
        fleet.run(milliseconds: 100)
        let error = try #require(try refusal("c"))
        #expect(error.code == .unknownServer && error.message.contains("stopped"))
    }

    @Test(arguments: [1, 2])
    func `a server that sees a majority or a leader must be forced`(number: Int) throws {
        let (fleet, name) = (try KernelFleet(3), try ClusterName("c"))
        try fleet.start("c", on: [1, 2, 3])
        #expect(
            fleet.ask(.controlServer(name, .shrink, timeoutMilliseconds: 1_000), at: number)?.failure?.code == .refused)
        #expect(fleet.ask(.forceShrink(name, nil), at: number) == .done)
        #expect(fleet.run { fleet.voters() == [number] })
        #expect(fleet.members()?.intent == Intent(voters: 3, isManaged: false))
    }
}
