import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests the administrative states (marks) `leaving`, `empty` and `replaced` of nodes.
@Suite struct NodeMarkTests {
    private let fleet: KernelFleet

    init() throws {
        var configuration = KernelConfiguration()
        configuration.rebuildAfter = nil
        fleet = try KernelFleet(4, configuration: configuration)
        try fleet.start("c", on: [1, 2, 3])
    }

    private func wipe(_ number: Int) throws -> NodeID {
        let old = fleet[number].id
        fleet.kill(fleet[number])
        try fleet.wipe(fleet[number], as: NodeID(high: 9, low: 9))
        return old
    }

    @Test func `a forgotten node that is still in the peers setting is not listed after a restart`() throws {
        fleet.kill(fleet[4])
        #expect(fleet.run { !fleet.sees(1, 4) })
        #expect(fleet.forget(4, at: 1) == .done)
        fleet.peersOfNodes[fleet[1].id] = [(fleet[4].name, fleet[4].address)]
        try fleet.restart(1)
        guard case .nodes(let page)? = fleet.ask(.listNodes(after: nil), at: 1) else {
            Issue.record("the node has not listed the others")
            return
        }
        #expect(page.nodes.map(\.name.description) == ["n1", "n2", "n3"])
    }

    // MARK: Leaving and empty

    @Test(arguments: [NodeMark.leaving, .empty])
    func `a node gets no new member until its decommission is cancelled`(mark: NodeMark) throws {
        fleet.mark(4, .leaving, at: 1)
        #expect(fleet.mark(4, mark, at: 4)?.roster != nil)
        for number in 1...4 { try fleet.restart(number) }
        #expect(fleet.marks(of: fleet[4].id) == [mark])
        fleet.run(milliseconds: 1_000)
        let moved = try #require(fleet.server("c", on: 3)).uid
        for change in [MemberChange.add(on: fleet[4].name, .voter), .move(moved, to: fleet[4].name)] {
            #expect(try fleet.changeMembers(change)?.failure?.code == .refused)
        }
        #expect(
            try fleet.client(of: fleet[1]).start("d", machine: "counter", on: ["n1", "n4"])?.failure?.code == .refused)
        #expect(fleet[4].kernel.servers.runningCount == 0)
        fleet.mark(4, .active, at: 2)
        #expect(try fleet.changeMembers(.add(on: fleet[4].name, .voter))?.changed != nil)
    }

    @Test func `a leaving node rejects a new member even if the coordinator is unaware of the mark`() throws {
        fleet.delay = { [fleet] from, _ in from === fleet[4] ? .milliseconds(100) : .zero }
        fleet.mark(4, .leaving, at: 4)
        let error = try fleet.client(of: fleet[1]).start("d", machine: "counter", on: ["n1", "n4"])?.failure
        #expect(error?.code == .clusterNotFormed && error?.message.contains("n4 is leaving") == true)
    }

    @Test func `only a leaving node without members can mark itself as empty`() throws {
        #expect(fleet.mark(4, .empty, at: 4)?.failure?.code == .refused)
        fleet.mark(3, .leaving, at: 1)
        #expect(fleet.mark(3, .empty, at: 1)?.failure?.code == .invalidArgument)
        #expect(fleet.mark(3, .empty, at: 3)?.failure?.code == .refused)
        let name = try ClusterName("c")
        #expect(fleet.ask(.controlServer(name, .stop, timeoutMilliseconds: 1_000), at: 3) == .done)
        #expect(fleet.mark(3, .empty, at: 3)?.failure?.code == .refused, "a stopped server counts")
        #expect(fleet.ask(.controlServer(name, .start, timeoutMilliseconds: 1_000), at: 3) == .done)
        #expect(try fleet.changeMembers(.remove(ServerID("c@n3")))?.changed != nil)
        #expect(fleet.run { fleet.hosts == [1, 2] }, "it deletes a removed server")
        #expect(fleet.mark(3, .empty, at: 3)?.roster != nil)
        fleet.mark(3, .leaving, at: 1)
        #expect(fleet.marks(of: fleet[3].id) == [.empty], "a repeated decommission changes nothing")
    }

    /// If the node were marked as empty earlier, a power failure could bring the deleted member back.
    @Test func `a node cannot be marked as empty until the deletion of its last member is durable`() throws {
        fleet.mark(3, .leaving, at: 1)
        #expect(try fleet.changeMembers(.remove(ServerID("c@n3")))?.changed != nil)
        fleet[3].hasPromptDisk = false
        #expect(fleet.run { fleet.hosts == [1, 2] })
        #expect(fleet.mark(3, .empty, at: 3)?.failure?.code == .busy)
        fleet.sync(fleet[3])
        #expect(fleet.mark(3, .empty, at: 3)?.roster != nil)
    }

    @Test func `a request to mark a node times out if the roster is not saved within a minute`() {
        fleet[1].savesRosterPromptly = false
        let client = fleet.client(of: fleet[1])
        let asked = client.ask(.fleet(.markNode(fleet[4].id, .leaving, count: 0)))
        fleet.run(milliseconds: 59_000)
        #expect(client.response(asked) == nil)
        fleet.run(milliseconds: 2_100)
        #expect(client.response(asked)?.failure?.code == .outcomeUnknown)
    }

    @Test func `the number of requests that wait for the roster to be saved is limited`() {
        fleet[1].savesRosterPromptly = false
        let client = fleet.client(of: fleet[1])
        let asked = (0...Limits.openCommandsPerConnection).map { _ in
            client.ask(.fleet(.markNode(fleet[4].id, .leaving, count: 0)))
        }
        fleet.run(milliseconds: 100)
        #expect(client.response(asked[asked.count - 2]) == nil)
        #expect(client.response(asked[asked.count - 1])?.failure?.code == .outcomeUnknown)
    }

    @Test func `an unreachable node that is marked as empty does not block a cluster search`() throws {
        for mark in [NodeMark.leaving, .empty] { fleet.mark(4, mark, at: 4) }
        fleet.kill(fleet[4])
        #expect(fleet.ask(.fleet(.findCluster(try ClusterName("d"), size: 1)), at: 1)?.search?.obstacle == "")
    }

    @Test func `a request cannot mark a node as replaced or forgotten, or mark an unknown node`() throws {
        for mark in [NodeMark.replaced, .forgotten] {
            #expect(fleet.mark(4, mark, at: 1)?.failure?.code == .invalidArgument)
        }
        let unknown = FleetRequest.markNode(NodeID(high: 1, low: 1), .leaving, count: 0)
        #expect(fleet.ask(.fleet(unknown), at: 1)?.failure?.code == .invalidArgument)
        #expect(fleet[1].kernel.roster.nodes.map(\.mark) == [.active, .active, .active, .active])
    }

    // MARK: Replaced

    @Test func `a leader rebuilds a member even if it connects to the replacement node only later`() throws {
        fleet.cut(fleet[1], fleet[3])
        let old = try wipe(3)
        #expect(fleet.run { fleet.sees(2, 3) })
        #expect(fleet.ask(.rebuildNode(fleet[3].name), at: 2) == .done)
        fleet.run(milliseconds: 2_000)
        #expect(fleet.marks(of: old) == [.replaced] && fleet.leader(of: "c") == 1 && fleet.hosts == [1, 2])
        fleet.heal()
        #expect(fleet.run { fleet.isWhole(on: [1, 2, 3]) })
    }

    @Test func `a rebuild continues after the other nodes have restarted`() throws {
        _ = try wipe(3)
        fleet.run(milliseconds: 2_000)
        #expect(fleet.send(.rebuildNode(fleet[3].name), to: 1).response == .done && fleet.hosts == [1, 2])
        for number in 1...2 { try fleet.restart(number) }
        #expect(fleet.run(atMost: 30_000) { fleet.isWhole(on: [1, 2, 3]) })
    }

    @Test func `a node with a new data directory can accept the request for its own rebuild`() throws {
        _ = try wipe(3)
        #expect(fleet.run { fleet.sees(3, 1) })
        #expect(fleet.ask(.rebuildNode(fleet[3].name), at: 3) == .done)
        #expect(fleet.run { fleet.isWhole(on: [1, 2, 3]) })
    }

    @Test func `a wiped node's old data directory blocks cluster searches until rebuildAfter elapses`() throws {
        fleet.configuration.rebuildAfter = .seconds(3)
        for number in 1...3 { try fleet.restart(number) }
        let old = try wipe(4)
        let search = ClientRequest.fleet(.findCluster(try ClusterName("d"), size: 1))
        fleet.run(milliseconds: 2_000)
        #expect(fleet.ask(search, at: 1)?.search?.obstacle.contains("n4 (its earlier disk)") == true)
        #expect(fleet.run { fleet.marks(of: old) == [.replaced] })
        #expect(fleet.ask(search, at: 1)?.search?.obstacle == "")
    }

    @Test func `a temporary empty data directory is marked as replaced after the original returns`() throws {
        fleet.configuration.rebuildAfter = .seconds(3)
        for number in 1...2 { try fleet.restart(number) }
        let old = try wipe(3)
        let empty = fleet[3].id
        #expect(fleet.run { fleet.sees(1, 3) })
        fleet.kill(fleet[3])
        try fleet.restart(fleet[3], as: old)
        #expect(fleet.run { fleet.marks(of: empty) == [.replaced] })
        #expect(fleet.marks(of: old) == [.active] && fleet.isWhole(on: [1, 2, 3]))
    }

    @Test func `the replaced mark is cleared when the old data directory returns`() throws {
        let old = try wipe(4)
        #expect(fleet.run { fleet.sees(1, 4) })
        #expect(fleet.ask(.rebuildNode(fleet[4].name), at: 1) == .done)
        fleet.kill(fleet[4])
        try fleet.restart(fleet[4], as: old)
        #expect(fleet.run { fleet.marks(of: old) == [.active] && fleet.sees(1, 4) })
    }
}
