import Flotilla
import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import Foundation
import TestSupport
import Testing

/// Tests how a node handles state machines that trap (crash at run time).
@Suite(.serialized, .withoutCertificates("its node takes no certificates"), .realProcesses)
struct TrapTests {
    /// A client-side stand-in with the same message types as the node's `Picky` state machine.
    private struct Numbers: StateMachine {
        static let registryName = "Picky"
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ command: Int64, at context: ApplyContext, effects: inout Effects) -> Int64 { command }
        func answer(_ query: Int64, at context: QueryContext) -> Int64 { query }
    }

    @Test func `a query that traps, or a command whose decoding traps, fails while the cluster keeps working`()
        async throws
    {
        try await LocalCluster.with(3, program: "TrapNode") { cluster in
            let client = try await cluster.client(timeout: .seconds(20))
            let name = try ClusterName("picky")
            _ = try await client.startCluster(name, machine: "Picky", nodes: cluster.names)
            try await cluster.waitForAgreement(in: "picky")
            let picky = client.cluster(name, of: Numbers.self)
            func expectTrap(_ call: () async throws -> Void) async {
                let error = await #expect(throws: FlotillaError.self) { try await call() }
                #expect(error?.message.contains("traps on this") == true, "\(String(describing: error))")
            }
            for node in try cluster.names {
                await expectTrap { _ = try await picky.query(13, on: node) }
                #expect(try await picky.query(7, on: node) == 2)
            }
            for _ in 0..<5 { await expectTrap { try await picky.process(13) } }
            #expect(try await picky.process(9).reply == 3)
            #expect(try await picky.query(7) == 2)
            await client.shutdown()
        }
    }

    /// Only on Linux can a node read the message of a trap from the Swift runtime.
    @Test(.requiresLinux, arguments: ["0", "2"])
    func `a node that is deadlocked after a trap exits and logs the reason`(threads: String) async throws {
        try await withPicky(["--machine-threads", threads]) { node, picky in
            for (query, reason) in [(13, "Division by zero"), (14, "no such zone")] as [(Int64, String)] {
                await #expect(throws: FlotillaError.self) { try await picky.query(query) }
                _ = try await eventually("the reason is logged") {
                    node.printed.split(separator: "\n").first { $0.contains("has trapped: ") && $0.contains(reason) }
                }
            }
            await #expect(throws: FlotillaError.self) { try await picky.query(14, timeout: .seconds(5)) }
            #expect(try await node.ended() == 70)
            #expect(node.printed.contains("has stood still for 10 seconds"))
        }
    }

    @Test(arguments: [(15, []), (13, ["--no-handlers"])] as [(Int64, [String])])
    func `an abort kills the node, as does any trap without the handlers`(query: Int64, flags: [String]) async throws {
        try await withPicky(flags) { node, picky in
            await #expect(throws: FlotillaError.self) { try await picky.query(query, timeout: .seconds(3)) }
            let status = try await node.ended()
            #expect(status != 0)
            #expect(!node.printed.contains("has trapped"))
        }
    }

    private func withPicky(
        _ flags: [String] = [], _ body: (NodeProcess, ClusterClient<Numbers>) async throws -> Void
    ) async throws {
        try await LocalCluster.with(1, flags: flags, program: "TrapNode") { cluster in
            let client = try await cluster.client(timeout: .seconds(20))
            let picky = client.cluster(try ClusterName("picky"), of: Numbers.self)
            _ = try await client.startCluster(picky.name, machine: "Picky", nodes: cluster.names)
            #expect(try await picky.query(7) == 2)
            try await body(cluster["n1"], picky)
            await client.shutdown()
        }
    }

    @Test func `a command that traps crashes its node twice, and then halts only its own member`() async throws {
        try await LocalCluster.with(1, program: "TrapNode") { cluster in
            func overview() async throws -> NodeOverview.Server? {
                let client = try await cluster.client()
                let servers = try await client.overview().servers
                await client.shutdown()
                return servers.first { $0.cluster.description == "trap" }
            }
            let client = try await cluster.client(timeout: .seconds(5))
            let trap = try ClusterName("trap")
            let good = try ClusterName("good")
            _ = try await client.startCluster(trap, machine: "trapper", nodes: cluster.names)
            _ = try await client.startCluster(good, machine: "counter", nodes: cluster.names)
            let trapper = try client.cluster("trap", machine: "trapper", of: Counter.self)
            let counter = client.cluster(good, of: Counter.self)
            #expect(try await trapper.process(Counter.Command(amount: 1)).reply == 1)
            #expect(try await counter.process(Counter.Command(amount: 5)).reply == 5)
            await #expect(throws: FlotillaError.self) {
                _ = try await trapper.process(Counter.Command(amount: 13), timeout: .seconds(2))
            }
            #expect(try await cluster["n1"].ended() != 0)
            try cluster.begin("n1")
            #expect(try await cluster["n1"].ended() != 0, "it applies the same once more")
            try await cluster.restart("n1")
            #expect(try await counter.query(Nothing(), timeout: .seconds(15)) == 5)
            let server = try #require(try await overview())
            #expect(server.state == "halted" && server.note.contains("--retry-apply"), "\(server.note)")
            let command = try #require(server.note.firstMatch(of: /`flotilla (log [^`]*)`/), "\(server.note)").1
            let shown = try await flotilla(
                command.split(separator: " ").map(String.init), endpoints: cluster.endpointList)
            #expect(
                shown.output.split(separator: "\n").count == 1 && shown.output.contains(#""$hex":"0d00"#), "\(shown)")
            await #expect { try await trapper.query(Nothing(), consistency: .local, timeout: .seconds(5)) } throws: {
                ($0 as? FlotillaError)?.code == .halted
            }
            // Restart the node with a fixed state machine. The member must stay halted until an operator requests a
            // retry.
            cluster["n1"].signal(SIGTERM)
            try await cluster["n1"].ended()
            try cluster.begin("n1", launcher: ["FLOTILLA_MENDED=1"])
            try await cluster["n1"].ready()
            #expect(try await overview()?.state == "halted")
            let retried = try await flotilla(
                "server", "restart", "trap@n1", "--retry-apply", endpoints: cluster.endpointList)
            #expect(retried.status == 0 && retried.output == "restarted trap@n1\n", "\(retried.error)")
            #expect(try await trapper.query(Nothing(), timeout: .seconds(15)) == 14)
            await client.shutdown()
        }
    }
}
