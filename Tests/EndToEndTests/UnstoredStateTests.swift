import Flotilla
import FlotillaCoding
import FlotillaMachine
import Foundation
import TestSupport
import Testing

/// Tests what an operator can do for a cluster whose snapshots would lose a property: `Till` of `TrapNode`.
@Suite(.withoutCertificates("its node takes no certificates"), .realProcesses)
struct UnstoredStateTests {
    /// Has the message types of the node's `Till`.
    private struct Till: CodableMachine {
        init(configuration: MachineConfiguration) {}
        mutating func apply(_ item: String, at context: ApplyContext, effects: inout Effects) {}
        func answer(_ query: Bool, at context: QueryContext) -> [String] { [] }
    }

    @Test func `health fails, and the log is still shown, archived and restored`() async throws {
        try await LocalCluster.with(1, program: "TrapNode") { fleet in
            try await ProgramProcess.Group.with(in: fleet.directory) { programs in
                let stage = ArchiverStage(cluster: fleet, programs: programs)
                let client = try await fleet.client(timeout: .seconds(30))
                let till = try await client.create("till", of: Till.self)
                try await till.process("tea")
                let last = try await till.process("milk").index
                await #expect(throws: FlotillaError.self) { try await till.takeSnapshot() }
                let health = try await stage.flotilla("health")
                #expect(health.status != 0 && (health.output + health.error).contains("`sales`"), "\(health)")

                _ = try stage.startArchiver()
                try await stage.reaches(Int(last.rawValue))
                let shown = [
                    try await stage.flotilla("state", "--cluster", "till"),
                    try await stage.archiver("show", "--from", "till"),
                ]
                for result in shown {
                    let commands = result.output.matches(of: /"command":"(\w+)"/).map { String($0.1) }
                    #expect(result.status == 0 && commands == ["tea", "milk"], "\(result)")
                }
                let restored = try await stage.restore("--from", "till", "--cluster", "copy", "--members", "n1")
                #expect(restored.status == 0, "\(restored.error)")
                #expect(try await client.cluster("copy", of: Till.self).query(true) == ["tea", "milk"])
                await client.shutdown()
            }
        }
    }
}
