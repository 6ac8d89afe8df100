import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite struct FirstCensusTests {
    @Test func `a cluster created during the first census is registered before the client gets its reply`() throws {
        let fleet = try KernelFleet.healing("a")
        _ = try fleet.beginStart(id: 1, on: [1], .named)
        try #require(fleet.run { !fleet[1].kernel.servers.catalogues.isEmpty } && !fleet[1].kernel.isFounded)
        try fleet.create("d", size: 1)
        #expect(fleet[1].kernel.catalogueServer?.catalogue?.clusters(named: try ClusterName("d")).count == 1)
    }
}
