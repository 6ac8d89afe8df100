import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests that a new cluster cannot elect its first leader while a reachable node hosts another cluster with the same
/// name.
@Suite struct NameGateTests {
    typealias Mode = ClientRequest.StartCluster.Mode

    private func fleet(_ count: Int, isFounded: Bool = true) throws -> KernelFleet {
        let fleet = try KernelFleet(count, isFounded: isFounded)
        fleet.run(milliseconds: 200)
        return fleet
    }

    /// Returns the users' clusters that have written a log entry on any node, which shows that they have had a leader.
    private func ledClusters(_ fleet: KernelFleet) -> Set<ClusterID> {
        let records = fleet.nodes.flatMap(\.log)
        let led = Set(records.compactMap { if case .entries(let entries) = $0 { entries.uid } else { nil } })
        return Set(
            records.compactMap { record in
                if case .serverCreated(let creation) = record, led.contains(creation.uid),
                    !creation.clusterName.isCatalogue
                {
                    creation.clusterID
                } else {
                    nil
                }
            })
    }

    // MARK: Rivals

    @Test(arguments: [Mode.chosen, .named, nil], [1, 9] as [UInt64])
    func `a cluster with an existing name is rejected and leaves no members`(mode: Mode?, id: UInt64) throws {
        let fleet = try fleet(6)
        #expect(try fleet.tryStart(id: 5, on: [1, 2, 3], mode)?.started?.silent == [])
        #expect(try fleet.tryStart(id: id, on: [4, 5, 6], mode)?.failure?.code == .clusterExists)
        #expect(fleet.hosts == [1, 2, 3] && ledClusters(fleet).count == 1)
    }

    @Test(arguments: [Mode.chosen, .named])
    func `a single-member cluster with an existing name is rejected`(mode: Mode) throws {
        let fleet = try fleet(3)
        #expect(try fleet.tryStart(id: 5, on: [1], mode)?.started != nil)
        #expect(try fleet.tryStart(id: 1, on: [2], mode)?.failure?.code == .clusterExists)
        #expect(fleet.hosts == [1])
    }

    @Test(arguments: [[4, 5, 6], [4, 5, 3], [4]], [0, 10, 20, 30, 40, 50, 60, 80])
    func `exactly one of two concurrently started clusters gets a leader`(nodes: [Int], lead: Int) throws {
        for (early, late) in [(1, 2), (2, 1)] as [(UInt64, UInt64)] {
            let fleet = try fleet(6)
            fleet.delay = { _, _ in .milliseconds(10) }
            let first = try fleet.beginStart(id: early, on: [1, 2, 3], .chosen)
            fleet.run(milliseconds: lead)
            let second = try fleet.beginStart(id: late, on: nodes, .chosen)
            let answers = [first, second].map(fleet.answer)
            let started = answers.compactMap { $0?.started?.cluster }
            let winner = try #require(started.first, "\(answers)")
            #expect(answers.count { $0?.failure != nil } == 1)
            fleet.run(milliseconds: 100)
            #expect(ledClusters(fleet) == [winner])
            #expect(fleet.hosts.allSatisfy { fleet.server("c", on: $0)?.creation.clusterID == winner })
        }
    }

    @Test(arguments: [true, false])
    func `a stopped or lost member reserves its cluster's name until it is deleted`(isLost: Bool) throws {
        let fleet = try fleet(2)
        try fleet.start("c", on: [1])
        let (name, uid) = (try ClusterName("c"), try #require(fleet.server("c", on: 1)).uid)
        if isLost {
            fleet.kill(fleet[1])
            try fleet.restart(fleet[1], corrupted: [uid])
            #expect(fleet.run { fleet.sees(2, 1) })
        } else {
            #expect(fleet.ask(.controlServer(name, .stop, timeoutMilliseconds: 1_000), at: 1) == .done)
        }
        let error = try fleet.tryStart(id: 1, on: [2], .named)?.failure
        #expect(error?.code == .clusterExists && error?.message.contains("in the lost state") == isLost)
        #expect(fleet.ask(.controlServer(name, .delete, timeoutMilliseconds: 1_000), at: 1) == .done)
        #expect(try fleet.tryStart(id: 2, on: [2], .named)?.started != nil)
    }

    @Test func `a member that was removed from its cluster does not reserve the cluster's name`() throws {
        // A catalogue would reserve the name.
        let fleet = try fleet(3, isFounded: false)
        try fleet.start("c", on: [1, 2])
        #expect(try fleet.changeMembers(.remove(ServerID("c@n2")))?.changed != nil)
        #expect(fleet.run { fleet.server("c", on: 2)?.core.isRemoved == true })
        #expect(fleet.ask(.controlServer(try ClusterName("c"), .delete, timeoutMilliseconds: 1_000), at: 1) == .done)
        #expect(try fleet.tryStart(id: 1, on: [3], .chosen)?.started != nil)
    }

    // MARK: Modes

    @Test(arguments: [Mode.private, nil])
    func `several nodes may each have a private store with the same name`(mode: Mode?) throws {
        let fleet = try fleet(3)
        for number in 1...3 { #expect(try fleet.tryStart(id: UInt64(number), on: [number], mode)?.started != nil) }
        #expect(ledClusters(fleet).count == 3)
    }

    @Test func `a private store is not abandoned in favour of a concurrent cluster with the same name`() throws {
        let fleet = try fleet(2)
        fleet[1].hasPromptDisk = false
        let store = try fleet.beginStart(id: 9, on: [1], .private)
        let rival = try fleet.beginStart(id: 1, on: [2], .chosen)
        fleet[1].hasPromptDisk = true
        fleet.sync(fleet[1])
        #expect(fleet.answer(to: store)?.started != nil)
        #expect(fleet.answer(to: rival)?.failure?.code == .clusterExists)
    }

    @Test(arguments: [(3, 1, true), (3, 2, false), (1, 1, false)])
    func `automatic placement fails if too many nodes are down`(size: Int, down: Int, starts: Bool) throws {
        let fleet = try fleet(5)
        for number in (6 - down)...5 { fleet.kill(fleet[number]) }
        let answer = try fleet.tryStart(id: 1, on: Array(1...size), .chosen)
        guard !starts else { return #expect(answer?.started?.silent == [fleet[5].name]) }
        #expect(answer?.failure?.code == .clusterNotFormed && answer?.failure?.message.contains("n5") == true)
        #expect(fleet.hosts == [] && ledClusters(fleet) == [])
    }

    @Test func `a start on explicitly named nodes succeeds and reports the unreachable nodes`() throws {
        let fleet = try fleet(3)
        for number in 2...3 { fleet.kill(fleet[number]) }
        #expect(try fleet.tryStart(id: 1, on: [1], .named)?.started?.silent == [fleet[2].name, fleet[3].name])
    }

    @Test func `a connected node that does not respond to a name inquiry is considered unreachable`() throws {
        let fleet = try fleet(2)
        try fleet.start("c", on: [2])
        fleet.delay = { _, _ in nil }
        #expect(try fleet.tryStart(id: 1, on: [1], .chosen)?.failure?.code == .clusterNotFormed)
    }

    @Test func `a start on automatically chosen nodes waits for offline nodes, and finds their cluster`() throws {
        let fleet = try fleet(6)
        try fleet.start("c", on: [4, 5, 6])
        for number in 4...6 { fleet.kill(fleet[number]) }
        let start = try fleet.beginStart(id: 1, on: [1, 2, 3], .chosen)
        fleet.run(milliseconds: 1_000)
        #expect(start.response == nil)
        try fleet.restart(fleet[4])
        #expect(fleet.answer(to: start)?.failure?.code == .clusterExists)
        #expect(fleet.hosts == [4] && ledClusters(fleet).count == 1)
    }

    @Test func `members without a pending start request use the strictest check of the cluster name`() throws {
        let fleet = try fleet(4)
        fleet.kill(fleet[4])
        fleet.delay = { _, _ in .milliseconds(10) }
        _ = try fleet.beginStart(id: 1, on: [1, 2, 3], .named)
        #expect(fleet.run { fleet.hosts == [1, 2, 3] })
        fleet.kill(fleet[1])
        #expect(
            fleet.run(atMost: 30_000) {
                fleet.nodes.flatMap(\.events).contains { if case .firstElectionWaits = $0 { true } else { false } }
            })
        #expect(ledClusters(fleet) == [])
        try fleet.restart(fleet[4])
        #expect(fleet.waitForLeader())
    }

    @Test func `a member grants no pre-vote before its creation record is durable`() throws {
        let fleet = try fleet(2)
        fleet[2].hasPromptDisk = false
        let start = try fleet.beginStart(id: 1, on: [1, 2], .named)
        let server = try #require(fleet.server("c", on: 1))
        #expect(fleet.ask(.triggerElection(server.uid), at: 1) == .done)
        fleet.run(milliseconds: 1_000)
        #expect(server.core.term == .zero)
        fleet[2].hasPromptDisk = true
        fleet.sync(fleet[2])
        #expect(fleet.answer(to: start)?.started != nil)
    }

    // MARK: Nodes that have never connected

    private func fleetWithoutThird() throws -> KernelFleet {
        let fleet = try KernelFleet(3)
        fleet.kill(fleet[3])
        fleet.run(milliseconds: 200)
        return fleet
    }

    @Test func `a start on automatically chosen nodes fails if a configured node has never connected`() throws {
        let fleet = try fleetWithoutThird()
        let error = try fleet.tryStart(id: 1, on: [1, 2], .chosen)?.failure
        #expect(error?.code == .clusterNotFormed && error?.message.contains("never met: n3") == true)
        #expect(fleet.hosts == [])
    }

    @Test func `a cluster's start waits briefly for a node that is about to come up`() throws {
        let fleet = try fleetWithoutThird()
        let start = try fleet.beginStart(id: 1, on: [1, 2, 3], .named)
        fleet.run(milliseconds: 500)
        try fleet.restart(fleet[3])
        #expect(fleet.answer(to: start)?.started?.notStarted == [])
        #expect(fleet.server("c", on: 1)?.creation.initial.members.map(\.nodeID) == fleet.nodes.map(\.id))
    }

    @Test func `a node that has never connected gets a placeholder ID, and a member when it connects`() throws {
        let fleet = try fleetWithoutThird()
        let started = try #require(try fleet.tryStart(id: 1, on: [1, 2, 3], .named)?.started)
        #expect(try started.notStarted == [ServerID("c@n3")] && started.silent == [fleet[3].name])
        #expect(fleet.marks(of: NodeID(placeholderFor: fleet[3].name)) == [.replaced])
        #expect(try fleet.add(4, at: 1) == 4)
        for number in 1...3 { try fleet.restart(number) }
        #expect(fleet.run { fleet.isWhole(on: [1, 2, 3]) })
    }

    @Test func `placeholders for nodes that have never connected do not count towards a majority`() throws {
        let fleet = try fleetWithoutThird()
        #expect(try fleet.tryStart(id: 1, on: [1, 3], .named)?.failure?.code == .unreachable)
        #expect(fleet.hosts == [])
    }

    @Test func `no placeholder peer remains after its real node has connected and been forgotten`() throws {
        let fleet = try fleetWithoutThird()
        #expect(try fleet.tryStart(id: 1, on: [1, 2, 3], .named)?.started != nil)
        try fleet.restart(fleet[3])
        #expect(fleet.run { fleet.isWhole(on: [1, 2, 3]) })
        #expect(try fleet.changeMembers(.remove(ServerID("c@n3")))?.changed != nil)
        fleet.kill(fleet[3])
        #expect(fleet.forget(3, at: 1) == .done)
        #expect(fleet.run { (1...2).allSatisfy { fleet[$0].kernel.peers.count == 1 } })
    }

    // MARK: Restores

    @Test(arguments: [true, false])
    func `a restore to an existing name is rejected unless that member is lost`(isLost: Bool) throws {
        let fleet = try fleet(2)
        try fleet.start("c", on: [1])
        let holder = try #require(fleet.server("c", on: 1))
        fleet.kill(fleet[1])
        try fleet.restart(fleet[1], corrupted: isLost ? [holder.uid] : [])
        #expect(fleet.run { fleet.sees(2, 1) })
        let restore = try StagedRestore(on: 2, of: fleet)
        let answer = restore.decide(restore.decision())
        #expect(isLost ? answer == .done : answer?.failure?.code == .clusterExists)
        #expect(fleet.hosts == (isLost ? [2] : [1]))
    }
}
