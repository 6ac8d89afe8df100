import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests reads of a log entry that exists only in a segment, when the segment is unreadable or is replaced during the
/// read.
@Suite struct LogReadRetryTests {
    private let rig: ScriptedRig
    private let node: KernelFleet.Node
    private let server: HostedServer
    private let client: TestClient
    private let index: LogIndex
    private let entry: ByteBuffer

    /// Creates a cluster with the command "say hello", and simulates that the leader's log was moved from memory to a
    /// segment.
    init() throws {
        rig = try ScriptedRig()
        let leader = try rig.leader
        node = rig.fleet[leader]
        server = try #require(rig.fleet.server("c", on: leader))
        client = rig.client(leader)
        var command = ByteBuffer()
        Text("say hello").encode(into: &command)
        let said = client.submit([command], to: server.uid)[0]
        rig.fleet.run(milliseconds: 500)
        index = try #require(client.results[said]).index
        entry = try #require(server.table.entry(at: index))
        server.log.simulateFlush(of: Samples.segment(of: server.uid, 1...server.applied))
        server.table.release(through: server.applied)
        node.jobs = []
    }

    /// Completes the most recently started segment read with `result`.
    private func endRead(with result: Result<StorageOutcome.Value, StorageError>) throws {
        let place = node.jobs.lastIndex { if case .lookUp = $0.work { true } else { false } }
        let job = node.jobs.remove(at: try #require(place, "nothing is read"))
        node.kernel.engine.jobEnded(StorageOutcome(number: job.number, server: job.server, result: result))
        rig.fleet.settle()
    }

    /// Replaces the first segment with a new segment, as a compaction does.
    private func compact() {
        server.log.simulateCompaction(into: Samples.segment(of: server.uid, 1...server.log.flushed, number: 2))
    }

    @Test func `a state machine's log read is retried while the corrupted segment is repaired`() throws {
        #expect(try rig.run("read \(index)") == "did read")
        let corruption = Corruption(
            file: "/servers/x/0000000000000001.seg", offset: 4_096, kind: .entryBody, server: server.uid,
            entries: index...index)
        try endRead(with: .failure(StorageError(.corrupt, "an entry is damaged", corruptions: [corruption])))
        #expect(server.log.repair != nil)
        rig.fleet.run(milliseconds: 2_000)
        try endRead(with: .success(.lookedUp([entry])))
        #expect(try rig.allAreTold(["hello", "say_hello"]))
    }

    @Test func `a state machine receives an entry that was moved to another segment during the read`() throws {
        #expect(try rig.run("read \(index)") == "did read")
        compact()
        try endRead(with: .success(.lookedUp([nil])))
        try endRead(with: .success(.lookedUp([entry])))
        #expect(try rig.allAreTold(["hello", "say_hello"]))
    }

    @Test func `a client gets an entry that was moved to another segment during the read`() throws {
        let asked = client.ask(.readEntry(server.uid, index, timeoutMilliseconds: 5_000))
        compact()
        try endRead(with: .success(.lookedUp([nil])))
        #expect(client.response(asked) == nil)
        try endRead(with: .success(.lookedUp([entry])))
        #expect(client.response(asked) == .entryRead(LogEntry(entry)))
    }
}
