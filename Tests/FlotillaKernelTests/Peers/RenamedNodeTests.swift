import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite struct RenamedNodeTests {
    @Test func `a handshake with a known node ID but a different node name is refused`() throws {
        let fleet = try KernelFleet(2)
        fleet.run(milliseconds: 300)
        let kernel = fleet[1].kernel
        let known = try #require(kernel.peersByID[fleet[2].id])
        func refusal(as name: NodeName) -> FlotillaError.Code? {
            let hello = Hello.Node(
                id: fleet[2].id, name: name, incarnation: known.incarnation, address: known.address)
            return kernel.refusal(of: hello, known.start ?? Hello.Start())?.code
        }
        #expect(try refusal(as: NodeName("n3")) == .refused)
        #expect(refusal(as: known.name) == nil)
    }
}
