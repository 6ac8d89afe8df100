import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests connections between nodes whose rosters have no node ID in common, and which therefore belong to different
/// fleets.
@Suite struct StrangerTests {
    /// A fleet of the nodes `n1` and `n2`, which host the cluster `c`.
    private let fleet: KernelFleet

    init() throws { try self.init(isFounded: true) }

    private init(isFounded: Bool) throws {
        var configuration = KernelConfiguration()
        configuration.rebuildAfter = .seconds(1)
        fleet = try KernelFleet(1, configuration: configuration, knowsAll: false, isFounded: isFounded)
        try fleet.addNode("n2", peers: ["n1": 1])
        try fleet.start("c", on: [1, 2])
    }

    /// Adds a node that forms a separate fleet and hosts its own cluster, and returns the node's number.
    private func addUsedNode(_ name: String) throws -> Int {
        let number = try fleet.addNode(name)
        #expect(try fleet.client(of: fleet[number]).start("other", machine: "counter", on: [name])?.started != nil)
        return number
    }

    /// Kills `n2`, and restarts node `number` at the address that `n2` had.
    private func giveAddressOfSecond(to number: Int) throws {
        fleet.kill(fleet[2])
        (fleet[number].address, fleet[2].address) = (fleet[2].address, NodeAddress(host: "nowhere", port: 1))
        try fleet.restart(number)
    }

    private func expectApart(_ number: Int, because reason: String) {
        fleet.run(milliseconds: 4_000)
        #expect(fleet[1].kernel.roster[fleet[number].id] == nil && fleet[number].kernel.roster[fleet[1].id] == nil)
        #expect(fleet.server("c", on: number) == nil)
        #expect(
            fleet[1].events.contains {
                if case .engine(.peerRefused(let text)) = $0 { text.contains(reason) } else { false }
            })
    }

    private func meet(_ number: Int) -> ClientResponse? {
        fleet.ask(.meetNode(fleet[number].name, fleet[number].address, timeoutMilliseconds: 2_000), at: 1)
    }

    @Test func `a node of another fleet with the same name and address as a dead node receives no data`() throws {
        let stranger = try addUsedNode("n2")
        try giveAddressOfSecond(to: stranger)
        expectApart(stranger, because: "each has a node named n2")
    }

    private func listedPorts() -> [String: UInt16] {
        guard case .nodes(let page)? = fleet.ask(.listNodes(after: nil), at: 1) else { return [:] }
        return Dictionary(uniqueKeysWithValues: page.nodes.map { ($0.name.description, $0.address.port) })
    }

    @Test func `clients are not sent to an address that another fleet has taken`() throws {
        try giveAddressOfSecond(to: try addUsedNode("n2"))
        fleet.run(milliseconds: 4_000)
        #expect(listedPorts() == ["n1": 1, "n2": 0])
        guard case .nodeOverview(let overview)? = fleet.ask(.overview(after: nil, limit: 1), at: 1) else {
            throw FlotillaError(.internalError, "no overview")
        }
        #expect(overview.peers.map(\.address.port) == [0])
    }

    @Test func `a configured peer that belongs to another fleet is not listed to clients`() throws {
        let stranger = try addUsedNode("x")
        let duplicate = try fleet.addNode("n2", peers: ["x": stranger])
        #expect(fleet.run { fleet.sees(stranger, duplicate) })
        fleet.peersOfNodes[fleet[1].id] = [(fleet[stranger].name, fleet[stranger].address)]
        try fleet.restart(1)
        fleet.run(milliseconds: 4_000)
        #expect(listedPorts() == ["n1": 1, "n2": 2])
    }

    @Test func `a node of another fleet at the address of a differently named node is rejected`() throws {
        let stranger = try addUsedNode("x")
        try giveAddressOfSecond(to: stranger)
        expectApart(stranger, because: "a node of another name was dialled")
    }

    @Test func `an unused node with its own peers does not join another fleet that connects to it`() throws {
        let stranger = try fleet.addNode("n2", peers: ["m1": 99])
        try giveAddressOfSecond(to: stranger)
        expectApart(stranger, because: "each has a node named n2")
    }

    @Test(arguments: [true, false])
    func `an unused node with a known name joins if it connects first or has no peers`(dials: Bool) throws {
        fleet.kill(fleet[2])
        let empty = try fleet.addNode("n2", peers: dials ? ["n1": 1] : [:])
        if !dials { try giveAddressOfSecond(to: empty) }
        #expect(fleet.run { fleet.sees(1, empty) })
    }

    @Test func `fleets without a common node name merge if one lists the other as a peer`() throws {
        let stranger = try addUsedNode("x")
        fleet.peersOfNodes[fleet[stranger].id] = [(fleet[1].name, fleet[1].address)]
        try fleet.restart(stranger)
        #expect(fleet.run { fleet.sees(1, stranger) && fleet.sees(2, stranger) })
    }

    @Test func `fleets with a common node name merge only on request, and not while both nodes run`() throws {
        // Founded fleets already refuse each other because of their IDs.
        try Self(isFounded: false).mergeWithCommonNodeName()
    }

    private func mergeWithCommonNodeName() throws {
        let stranger = try addUsedNode("x")
        let duplicate = try fleet.addNode("n2", peers: ["x": stranger])
        #expect(fleet.run { fleet.sees(stranger, duplicate) })
        let refusal = meet(stranger)?.failure
        #expect(refusal?.code == .unreachable && refusal?.message.hasSuffix("a node named n2 is up in both") == true)
        expectApart(stranger, because: "a node named n2 is up in both")
        fleet.kill(fleet[duplicate])
        fleet.peersOfNodes[fleet[stranger].id] = [(fleet[1].name, fleet[1].address)]
        try fleet.restart(stranger)
        expectApart(stranger, because: "each has a node named n2")
        #expect(meet(stranger) == .done)
        #expect(fleet.run { fleet.sees(2, stranger) })
    }

    @Test func `after a merge, a used node with a known name is not mistaken for a wiped node`() throws {
        let stranger = try addUsedNode("n2")
        fleet.kill(fleet[2])
        #expect(meet(stranger) == .done)
        fleet.run(milliseconds: 5_000)
        #expect(fleet.marks(of: fleet[2].id) == [.active] && fleet.server("c", on: stranger) == nil)
    }
}
