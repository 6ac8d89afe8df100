import FlotillaWire
import Testing

@testable import FlotillaKernel

/// Whoever has a certificate may speak in its name only.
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
    func `a node with the certificate of somebody else is refused, whoever dials`(name: String) throws {
        let (isUp, events) = try areConnected(name)
        #expect(!isUp)
        #expect(events.contains(.peerRefused(reason: "node n2 shows the certificate of \(name)")))
    }

    @Test func `a client may have any certificate`() throws {
        let fleet = try KernelFleet(1)
        for name in ["client/app", "node/n7"] {
            let client = try fleet.client(of: fleet[1], as: Speaker(name))
            #expect(client.hellos == 1)
        }
    }
}
