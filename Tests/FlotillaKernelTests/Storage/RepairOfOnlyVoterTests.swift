import FlotillaConsensus
import FlotillaLog
import FlotillaWire
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaStorage

/// Tests a corrupted entry on the disk of a cluster's only voter, when no other member has the entry.
@Suite struct RepairOfOnlyVoterTests {
    private let fleet: KernelFleet
    private let server: HostedServer
    private let client: TestClient

    /// Creates a single-member cluster with six entries in a simulated segment, and then adds a second member.
    init() throws {
        fleet = try KernelFleet(2)
        try fleet.start("c", on: [1])
        server = try #require(fleet.server("c", on: 1))
        client = fleet.client(of: fleet[1])
        #expect(client.add(1, 2, 3, 4, 5, to: server.uid).count == 5)
        fleet.run(milliseconds: 200)
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 1...6))
        server.table.release(through: 6)
        for node in fleet.nodes { node.jobs = [] }
        _ = try fleet[1].kernel.addMember(
            to: ClusterName("c"), on: fleet[2].name, role: .promotable(target: .zero)
        ).get()
    }

    /// Runs the fleet for `seconds`, and completes all storage jobs.
    ///
    /// - Returns: Whether a snapshot was started.
    private func run(seconds: Int) -> Bool {
        var hasWritten = false
        for _ in 0..<(10 * seconds) {
            fleet.run(milliseconds: 100)
            for node in fleet.nodes {
                while !node.jobs.isEmpty {
                    let job = node.jobs.removeFirst()
                    if case .snapshot = job.work { hasWritten = true }
                    node.kernel.engine.jobEnded(
                        StorageOutcome(number: job.number, server: job.server, result: answer(job, of: node)))
                }
            }
        }
        fleet.settle()
        return hasWritten
    }

    private func answer(
        _ job: StorageJob, of node: KernelFleet.Node
    ) -> Result<StorageOutcome.Value, StorageError> {
        switch job.work {
        case .read:
            let corruption = Corruption(
                file: "/servers/x/0000000000000001.seg", offset: 4_096, kind: .entryBody, server: job.server,
                entries: 3...3)
            return .failure(StorageError(.corrupt, "entry 3 is damaged", corruptions: [corruption]))
        case .examine: return .success(.examined([3]))
        case .lookUp(let wanted, _, _): return .success(.lookedUp(wanted.map { _ in nil }))
        // Fail snapshots with a disk-full error, so that a snapshot cannot make the corrupted entry obsolete.
        case .snapshot:
            return .failure(StorageError(FileSystemError(operation: "write", path: "/a", errno: 28)))
        default: return .success(.done)
        }
    }

    @Test func `the only voter stays leader, and starts a snapshot to make its corrupted entry obsolete`() throws {
        #expect(run(seconds: 60))
        #expect(fleet.leader(of: "c") == 1)
        #expect(!fleet[1].events.contains { if case .serverLost = $0 { true } else { false } })
        #expect(client.number(client.add(1, to: server.uid)[0]) == 16)
    }
}
