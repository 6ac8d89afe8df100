import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests that nodes forward the addresses of their peers to each other.
@Suite struct NodeAddressChangeTests {
    /// Two of three nodes restart with new addresses at the same time.
    @Test func `two nodes with new addresses connect through a third node, and then work without it`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2, 3])
        for number in [1, 2] { fleet.kill(fleet[number]) }
        for number in [1, 2] {
            fleet[number].address = NodeAddress(host: "elsewhere", port: UInt16(number))
            try fleet.restart(fleet[number])
        }
        #expect(fleet.run { fleet[1].kernel.engine.isConnected(to: fleet[2].name) })
        fleet.kill(fleet[3])
        #expect(fleet.run { fleet.leader(of: "c") != nil })
        #expect(try fleet.add(1, at: try #require(fleet.leader(of: "c"))) == 1)
    }

    /// Either no node listens at the reported address, or the third node does.
    @Test(arguments: [false, true])
    func `a reported address at which the node does not answer is not stored`(isTaken: Bool) throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        fleet.kill(fleet[2])
        let (id, known) = (fleet[2].id, fleet[2].address)
        let reported = isTaken ? fleet[3].address : NodeAddress(host: "elsewhere", port: 2)
        let peer = try #require(fleet[1].kernel.peersByID[id])
        fleet[1].kernel.engine.receiveAddresses([PeerMessage.Place(node: id, address: reported)])
        #expect(peer.reportedAddress == reported)
        // Wait for four failures, so that both addresses have been dialled.
        let failures = peer.dialFailures + 4
        #expect(fleet.run { peer.dialFailures >= failures })
        #expect(peer.address == known && !peer.isUp)
        let stored = fleet[1].log.compactMap { record -> NodeAddress? in
            guard case .peer(let node) = record, node.nodeID == id else { return nil }
            return node.address
        }
        #expect(Set(stored) == [known])
    }
}
