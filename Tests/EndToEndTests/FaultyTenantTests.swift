import Flotilla
import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import Foundation
import TestSupport
import Testing

/// Tests that a bug in one cluster's state machine, `Faulty` of `TrapNode`, does not keep another cluster down.
@Suite(.withoutCertificates("its node takes no certificates"), .realProcesses)
struct FaultyTenantTests {
    /// Has the message types of `Faulty`.
    private struct Numbers: StateMachine {
        static let registryName = "Faulty"
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 { command }
        func answer(_ query: Int64, at context: QueryContext) -> Int64 { query }
    }

    private struct Tenants {
        let fleet: LocalCluster
        let client: FlotillaClient
        let faulty: ClusterClient<Numbers>
        let other: ClusterClient<Counter>

        var blockedNodes: [String] {
            get throws { try fleet.names.map(\.description).filter { fleet[$0].printed.contains("query has begun") } }
        }

        func expectOtherToWork() async throws { try await other.process(Counter.Command(amount: 1)) }

        func member() async throws -> NodeOverview.Server {
            try await expectOtherToWork()
            return try #require(try await client.overview().servers.first { $0.cluster == faulty.name })
        }
    }

    private func withTenants(_ nodes: Int, flags: [String] = [], _ body: (Tenants) async throws -> Void) async throws {
        try await LocalCluster.with(nodes, flags: flags, program: "TrapNode") { fleet in
            let client = try await fleet.client(timeout: .seconds(30))
            let (faulty, other) = (try ClusterName("faulty"), try ClusterName("other"))
            _ = try await client.startCluster(faulty, machine: "Faulty", nodes: fleet.names)
            _ = try await client.startCluster(other, machine: "counter", nodes: fleet.names)
            for name in ["faulty", "other"] { try await fleet.waitForAgreement(in: name) }
            try await body(
                Tenants(fleet: fleet, client: client, faulty: client.cluster(faulty), other: client.cluster(other)))
            await client.shutdown()
        }
    }

    @Test(arguments: [QueryConsistency.consistent, .local])
    func `a slow query blocks one node, returns its result and is reported`(consistency: QueryConsistency) async throws
    {
        try await withTenants(3) { tenants in
            #expect(try await tenants.faulty.query(3_000, consistency: consistency) == 3_000)
            let blocked = try tenants.blockedNodes
            try #require(blocked.count == 1)
            let node = blocked[0]
            try await tenants.fleet[node].prints("faulty@\(node) has been running for a second (a query)")
            _ = try await eventually("health reports the call") {
                let health = try await flotilla("health", endpoints: tenants.fleet.endpointList)
                return (health.output + health.error).contains("slow call: a query") ? true : nil
            }
        }
    }

    @Test func `an endless query ends one process, is not resent and halts no member`() async throws {
        try await withTenants(3, flags: ["--call-limit-seconds", "3"]) { tenants in
            let error = await #expect(throws: FlotillaError.self) { try await tenants.faulty.query(3_600_000) }
            #expect(error?.message.contains("was not resent") == true, "\(String(describing: error))")
            try await tenants.expectOtherToWork()
            let blocked = try tenants.blockedNodes
            try #require(blocked.count == 1)
            #expect(try await tenants.fleet[blocked[0]].ended() == 70)
            try await tenants.fleet.restart(blocked[0])
            #expect(try await tenants.faulty.query(0, on: NodeName(blocked[0])) == 0)
        }
    }

    @Test func `an endless command ends the process once, and then halts only its own member`() async throws {
        try await withTenants(1, flags: ["--call-limit-seconds", "2"]) { tenants in
            await #expect(throws: FlotillaError.self) { try await tenants.faulty.process(3, timeout: .seconds(1)) }
            #expect(try await tenants.fleet["n1"].ended() == 70)
            try await tenants.fleet["n1"].prints("faulty@n1 (applying commands) has blocked")
            try await tenants.fleet.restart("n1")
            let member = try await tenants.member()
            #expect(member.state == "halted" && member.note.contains("machineCallLimit"), "\(member.note)")
        }
    }

    @Test func `a trap in the deadlines crashes the node twice, and then halts only its own member`() async throws {
        try await withTenants(1) { tenants in
            // The node may crash before it has sent the reply.
            _ = try? await tenants.faulty.process(1, timeout: .seconds(2))
            #expect(try await tenants.fleet["n1"].ended() != 0)
            try await expectHaltAfterOneMoreCrash(tenants, in: "deadlines")
        }
    }

    @Test func `a trap in decoding crashes the node twice, and then halts only its own member`() async throws {
        try await withTenants(1) { tenants in
            try await tenants.faulty.process(2)
            try await tenants.faulty.takeSnapshot()
            try await tenants.fleet["n1"].killed()
            try tenants.fleet.begin("n1")
            #expect(try await tenants.fleet["n1"].ended() != 0)
            try await expectHaltAfterOneMoreCrash(tenants, in: "decoding a snapshot")
        }
    }

    private func expectHaltAfterOneMoreCrash(_ tenants: Tenants, in call: String) async throws {
        try tenants.fleet.begin("n1")
        #expect(try await tenants.fleet["n1"].ended() != 0)
        try await tenants.fleet.restart("n1")
        let member = try await tenants.member()
        #expect(member.state == "halted" && member.note.contains(call), "\(member.note)")
    }

    @Test func `a trap in the initializer fails only the creation of the cluster`() async throws {
        try await withTenants(1) { tenants in
            let error = await #expect(throws: FlotillaError.self) {
                try await tenants.client.startCluster(
                    ClusterName("unborn"), machine: "Faulty", nodes: tenants.fleet.names)
            }
            #expect(error?.message.contains("traps in its initializer") == true, "\(String(describing: error))")
            try await tenants.expectOtherToWork()
        }
    }

    @Test func `a command that traps twice beside three busy workers halts only its own member`() async throws {
        try await withTenants(1, flags: ["--machine-threads", "4"]) { tenants in
            let (client, names) = (tenants.client, try tenants.fleet.names)
            let trapper = try client.cluster("trapper", machine: "trapper", of: Counter.self)
            _ = try await client.startCluster(trapper.name, machine: "trapper", nodes: names)
            try await trapper.process(Counter.Command(amount: 1))
            for name in try (1...3).map({ try ClusterName("busy\($0)") }) {
                _ = try await client.startCluster(name, machine: "Faulty", nodes: names)
                let busy = client.cluster(name, of: Numbers.self)
                await #expect(throws: FlotillaError.self) { try await busy.process(3, timeout: .milliseconds(300)) }
            }
            try await tenants.fleet["n1"].prints("busy3@n1 has been running for a second")
            await #expect(throws: FlotillaError.self) {
                try await trapper.process(Counter.Command(amount: 13), timeout: .seconds(1))
            }
            #expect(try await tenants.fleet["n1"].ended() != 0)
            try tenants.fleet.begin("n1")
            #expect(try await tenants.fleet["n1"].ended() != 0)
            try await tenants.fleet.restart("n1")
            #expect(try await tenants.faulty.process(0).reply == 0)
            #expect(
                try await client.overview().servers.filter { $0.state == "halted" }.map(\.cluster) == [trapper.name])
        }
    }

    @Test func `a trap in a query on a worker thread fails only that query`() async throws {
        try await withTenants(1, flags: ["--machine-threads", "1"]) { tenants in
            let picky = try tenants.client.cluster("picky", machine: "Picky", of: Numbers.self)
            _ = try await tenants.client.startCluster(picky.name, machine: "Picky", nodes: tenants.fleet.names)
            async let (before, after) = (picky.query(1), picky.query(12))
            let error = await #expect(throws: FlotillaError.self) { try await picky.query(13) }
            #expect(error?.message.contains("traps on this query") == true)
            #expect(try await [before, after, picky.query(1)] == [1, 12, 1])
        }
    }
}
