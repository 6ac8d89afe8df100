import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

@Suite struct ClusterStartTests {
    @Test func `a cluster starts on three nodes, and the response names its leader`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        let started = try fleet.start("c", on: [1, 2, 3])
        #expect(started.started.map(\.description) == ["c@n1", "c@n2", "c@n3"])
        #expect(started.notStarted.isEmpty)
        #expect(started.leader.description == "c@n1")
        #expect(fleet.leader(of: "c") == 1)
    }

    @Test func `a majority is enough to start a cluster, and the missing member is started later`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        fleet.cut(fleet[1], fleet[3])
        fleet.cut(fleet[2], fleet[3])
        let started = try fleet.start("c", on: [1, 2, 3])
        #expect(started.notStarted.map(\.description) == ["c@n3"])
        #expect(fleet.server("c", on: 3) == nil)
        fleet.heal()
        #expect(fleet.run { fleet.server("c", on: 3)?.applied == fleet.server("c", on: 1)?.applied })
    }

    @Test func `start requests to a node with a slow disk are resent only a few times`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        fleet[3].hasPromptDisk = false
        let started = try fleet.start("c", on: [1, 2, 3])
        #expect(started.notStarted.map(\.description) == ["c@n3"])
        let asked = fleet[1].sentToPeers.count { $0 == .startServer }
        #expect((3...6).contains(asked), "\(asked)")
    }

    @Test func `a member that starts late receives the log even if it can reach only the leader`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        for other in [1, 2] { fleet.cut(fleet[other], fleet[3]) }
        try fleet.start("c", on: [1, 2, 3])
        let leader = try #require(fleet.leader(of: "c"))
        // Let only the leader reach the late member, so that the member cannot learn anything from the other follower.
        fleet.heal()
        fleet.cut(fleet[leader == 1 ? 2 : 1], fleet[3])
        let server = try #require(fleet.server("c", on: leader))
        _ = fleet.client(of: fleet[leader]).add(5, to: server.uid)
        #expect(fleet.run { fleet.server("c", on: 3)?.applied == 2 })
        #expect(server.core.peerOverview.allSatisfy { $0.isHeard })
    }

    @Test func `a repeated start never deletes a cluster that was formed`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        let started = try fleet.start("c", on: [1, 2, 3])
        for other in [2, 3] { fleet.cut(fleet[1], fleet[other]) }
        fleet.run(milliseconds: 1_000)
        let again = try fleet.client(of: fleet[1]).start(
            "c", machine: "counter", on: ["n1", "n2", "n3"], id: started.cluster)
        guard case .error(let error)? = again else {
            Issue.record("\(String(describing: again))")
            return
        }
        #expect(error.code == .timeout)
        #expect(fleet.server("c", on: 1) != nil)
        fleet.heal()
        #expect(fleet.run { fleet.server("c", on: 1)?.core.leader != nil })
    }

    @Test func `a member that missed the abandonment of a start does not revive the cluster`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        fleet.cut(fleet[1], fleet[3])
        fleet[2].hasPromptDisk = false
        let client = fleet.client(of: fleet[1])
        let number = client.ask(
            .startCluster(
                ClientRequest.StartCluster(
                    cluster: ClusterID(high: 1, low: 1), name: try ClusterName("c"), machine: "counter",
                    machineConfiguration: ByteBuffer(), nodes: try ["n1", "n2", "n3"].map { try NodeName($0) },
                    timeoutMilliseconds: 500)))
        #expect(fleet.server("c", on: 2) != nil)
        fleet.cut(fleet[1], fleet[2])
        #expect(fleet.run { client.responses[number] != nil })
        #expect(fleet.server("c", on: 1) == nil)
        fleet[2].hasPromptDisk = true
        fleet.sync(fleet[2])
        fleet.heal()
        #expect(fleet.run { fleet.server("c", on: 2) == nil }, "it hears that the cluster was deleted")
        fleet.run(milliseconds: 1_000)
        for node in 1...3 { #expect(fleet.server("c", on: node) == nil) }
    }

    @Test func `a client gets the coordinator's own error if the coordinator cannot host its member`() throws {
        let fleet = try KernelFleet(2)
        fleet.run(milliseconds: 50)
        guard case .error(let error)? = try fleet.client(of: fleet[1]).start("c", machine: "x", on: ["n1", "n2"]) else {
            Issue.record("not refused")
            return
        }
        #expect(error.code == .unknownMachine)
        #expect(fleet.server("c", on: 2) == nil)
    }

    @Test func `a start without a majority fails and leaves no members`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        for other in [2, 3] { fleet.cut(fleet[1], fleet[other]) }
        let client = fleet.client(of: fleet[1])
        let response = try client.start("c", machine: "counter", on: ["n1", "n2", "n3"])
        guard case .error(let error)? = response else {
            Issue.record("\(String(describing: response))")
            return
        }
        #expect(error.code == .clusterNotFormed)
        #expect(error.message.contains("c@n2"))
        #expect(fleet.server("c", on: 1) == nil)
        fleet.heal()
        fleet.run(milliseconds: 500)
        #expect(fleet.server("c", on: 2) == nil)
    }

    @Test(arguments: [
        ("c", "counter", ["n1", "n2"], FlotillaError.Code.clusterExists),
        ("d", "nonsense", ["n1", "n2"], .unknownMachine),
        ("d", "counter", ["n1", "n9"], .unreachable),
        ("d", "counter", ["n2"], .unknownMember),
        ("d", "counter", ["n1", "n1"], .invalidArgument),
        ("d", "counter", [], .invalidArgument),
    ])
    func `an impossible start is refused with the reason`(
        name: String, machine: String, nodes: [String], code: FlotillaError.Code
    ) throws {
        let fleet = try KernelFleet(2)
        fleet.run(milliseconds: 50)
        try fleet.start("c", on: [1, 2])
        let client = fleet.client(of: fleet[1])
        guard case .error(let error)? = try client.start(name, machine: machine, on: nodes) else {
            Issue.record("not refused")
            return
        }
        #expect(error.code == code)
        #expect(fleet.server("d", on: 1) == nil && fleet.server("d", on: 2) == nil)
        #expect(fleet.leader(of: "c") != nil)
    }

    @Test func `a repeated start request returns the same cluster and leader`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        let started = try fleet.start("c", on: [1, 2, 3])
        let client = fleet.client(of: fleet[1])
        let again = try client.start("c", machine: "counter", on: ["n1", "n2", "n3"], id: started.cluster)
        guard case .clusterStarted(let second)? = again else {
            Issue.record("\(String(describing: again))")
            return
        }
        #expect(second.cluster == started.cluster && second.leader == started.leader)
    }

    /// The member IDs must not depend on the coordinator, or a member that the first attempt has started could never
    /// join.
    @Test func `every coordinator derives the same members from the same request`() throws {
        // Use two identical fleets to represent two attempts, of which the first might have failed halfway.
        let members = try [1, 2].map { coordinator in
            let fleet = try KernelFleet(3)
            fleet.run(milliseconds: 50)
            let client = fleet.client(of: fleet[coordinator])
            _ = try client.start(
                "c", machine: "counter", on: ["n1", "n2", "n3"], id: ClusterID(high: 3, low: 14))
            return try #require(fleet.server("c", on: coordinator)).creation.initial.members
        }
        #expect(members[0] == members[1])
        #expect(Set(members[0].map(\.uid)).count == 3)
    }

    @Test func `two hundred clusters start, elect leaders and accept commands`() throws {
        let fleet = try KernelFleet(3)
        fleet.run(milliseconds: 50)
        for number in 1...200 { try fleet.start("c\(number)", on: [1, 2, 3]) }
        for number in 1...200 {
            let leader = try #require(fleet.leader(of: "c\(number)"))
            let server = try #require(fleet.server("c\(number)", on: leader))
            let client = fleet.client(of: fleet[leader])
            #expect(client.number(client.add(Int64(number), to: server.uid)[0]) == Int64(number))
        }
    }
}
