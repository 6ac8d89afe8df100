import FlotillaConsensus
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

/// Tests a three-member cluster that was shrunk to one member, after which the two excluded members return.
@Suite struct ExcludedMemberTests {
    enum Case: CaseIterable {
        /// The surviving member is running when the nodes of the excluded members start.
        case isThere
        /// The surviving member lacks the last entries that the excluded members had committed.
        case wasBehind
        /// The surviving member's node is down when the nodes of the excluded members start.
        case isDown
        /// The surviving member was stopped and started again while its node kept running.
        case wasStopped
    }

    private let fleet: KernelFleet

    init() throws {
        fleet = try KernelFleet(3)
        try fleet.start("c", on: [1, 2, 3])
        guard fleet.leader(of: "c") == 1 else { return }
        let server = try #require(fleet.server("c", on: 1))
        fleet[1].kernel.transferLeadership(of: server, to: try #require(fleet.server("c", on: 2)).uid)
        #expect(fleet.run { fleet.leader(of: "c") == 2 })
    }

    private func stopAndStart(on node: KernelFleet.Node) throws {
        let name = try ClusterName("c")
        #expect(node.kernel.stopServer(of: name) == nil)
        #expect(fleet.run { node.kernel.startServer(of: name) == nil })
        #expect(fleet.run { fleet.leader(of: "c") == 1 })
    }

    @Test(arguments: Case.allCases)
    func `members excluded by a shrink are quarantined on return, and can be added again`(what: Case) throws {
        let first = try #require(fleet.leader(of: "c"))
        #expect(try fleet.add(1, at: first) == 1)
        if what == .wasBehind {
            fleet.cut(fleet[1], fleet[2])
            fleet.cut(fleet[1], fleet[3])
            for number in 1...10 { #expect(try fleet.add(1, at: first) == Int64(number) + 1) }
        }
        fleet.run(milliseconds: 2_000)
        fleet.kill(fleet[2])
        fleet.kill(fleet[3])
        fleet.heal()
        fleet.run(milliseconds: 2_000)
        _ = try fleet[1].kernel.shrink(ClusterName("c"))
        #expect(fleet.run { fleet.leader(of: "c") == 1 })
        #expect(try fleet.add(100, at: 1) == 101)
        if what == .isDown { fleet.kill(fleet[1]) }
        if what == .wasStopped { try stopAndStart(on: fleet[1]) }
        try fleet.restart(fleet[2])
        try fleet.restart(fleet[3])
        if what == .isDown {
            fleet.run(milliseconds: 5_000)
            try fleet.restart(fleet[1])
        }
        fleet.run(milliseconds: 20_000)
        for number in 2...3 {
            #expect(fleet.server("c", on: number) == nil)
            #expect(fleet[number].kernel.servers.lost.count == 1, "its data stays")
            #expect(fleet[number].events.contains(.serverExcluded(try ServerID("c@n\(number)"), by: fleet[1].name)))
        }
        // An excluded member stays quarantined after another restart of its node.
        fleet.kill(fleet[2])
        try fleet.restart(fleet[2])
        fleet.run(milliseconds: 2_000)
        #expect(fleet.leader(of: "c") == 1 && fleet.server("c", on: 2) == nil)
        #expect(try fleet.add(100, at: 1) == 201)

        let leader = try #require(fleet.server("c", on: 1))
        let client = fleet.client(of: fleet[1])
        for number in 2...3 {
            let change = MemberChange.add(on: fleet[number].name, .voter)
            let asked = client.ask(.changeMembers(leader.uid, change, waits: true, timeoutMilliseconds: 20_000))
            #expect(fleet.run { client.response(asked) != nil })
            guard case .memberChanged? = client.response(asked) else {
                Issue.record("n\(number) is not added: \(String(describing: client.response(asked)))")
                return
            }
        }
        #expect(fleet.run { fleet.server("c", on: 3)?.applied == leader.applied })
    }
}
