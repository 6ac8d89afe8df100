import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that a node can connect only under the name in its certificate.
@Suite struct CallerIdentityTests {
    private func areConnected(_ second: String) throws -> (Bool, [KernelEvent]) {
        let fleet = try KernelFleet(2)
        fleet.speakers = [fleet[1].name: try Speaker("node/n1")]
        fleet.speakers[fleet[2].name] = try Speaker(second)
        fleet.run(milliseconds: 500)
        return (fleet.nodes.allSatisfy { $0.kernel.peers.contains(where: \.isUp) }, fleet[1].events)
    }

    @Test func `nodes with their own certificates connect`() throws {
        #expect(try areConnected("node/n2").0)
    }

    @Test(arguments: ["node/n3", "node/n1", "client/n2"])
    func `a node that presents a certificate for a different name is rejected`(name: String) throws {
        let (isUp, events) = try areConnected(name)
        #expect(!isUp)
        #expect(events.contains(.engine(.peerRefused(reason: "node n2 shows the certificate of \(name)"))))
    }

    @Test func `a client may connect with either a client certificate or a node certificate`() throws {
        let fleet = try KernelFleet(1)
        for name in ["client/app", "node/n7"] {
            let client = try fleet.client(of: fleet[1], as: Speaker(name))
            #expect(client.hellos == 1)
        }
    }
}
