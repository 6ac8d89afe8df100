import FlotillaConsensus
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog
@testable import FlotillaStorage

/// Tests reading the log entries that a snapshot references, for a member or client that is receiving the snapshot.
/// During the read, a compaction moves the entries to a new segment, so the read does not find them in the old segment.
@Suite struct ChunkReadDuringCompactionTests {
    private let fleet: KernelFleet
    private let node: KernelFleet.Node
    private let source: HostedServer
    private let name = SnapshotName(index: 5, term: 1)
    private let entries = SnapshotPart.Content.entries(ByteBuffer(string: "entries"), more: false)

    init() throws {
        fleet = try KernelFleet(2)
        try fleet.start("c", on: [1, 2])
        let leader = try #require(fleet.leader(of: "c"))
        node = fleet[leader]
        source = try #require(fleet.server("c", on: leader))
        #expect(fleet.client(of: node).add(1, 2, 3, 4, 5, to: source.uid).count == 5)
        fleet.run(milliseconds: 200)
        let file = SnapshotFile(
            directory: SnapshotDirectory(path: "/servers", server: source.uid, cluster: .none), kind: .snapshot,
            index: name.index, term: name.term, bytes: 100, liveCount: 1)
        source.log.addWritten(file)
        source.log.raiseFloor(to: file)
        source.log.simulateFlush(of: Samples.segment(of: source.uid, 1...6))
        node.jobs = []
    }

    private func compact() {
        var segment = Samples.segment(of: source.uid, 1...6, number: 2)
        segment.kind = .compacted(replaces: 1...1)
        source.log.simulateCompaction(into: segment)
    }

    /// Completes the running read of a snapshot chunk with `content`.
    ///
    /// - Returns: The number of the segment from which the job read.
    private func endRead(with content: SnapshotPart.Content) throws -> UInt64? {
        for job in node.jobs {
            guard case .readChunk(_, let segments, _) = job.work else { continue }
            node.jobs = []
            node.kernel.engine.jobEnded(
                StorageOutcome(number: job.number, server: job.server, result: .success(.part(content))))
            fleet.settle()
            return segments.lookUp(3)?.number
        }
        return nil
    }

    @Test func `a client receives a snapshot's entries from the segment that a compaction has written`() throws {
        let client = fleet.client(of: node)
        let asked = client.ask(.archive(.readSnapshot(source.uid, name, .entries(after: .zero))))
        compact()
        #expect(try endRead(with: .gone) == 1)
        #expect(client.response(asked) == nil, "they are not gone")
        #expect(try endRead(with: entries) == 2)
        guard case .archive(.snapshot(let part))? = client.response(asked) else {
            Issue.record("no chunk: \(String(describing: client.response(asked)))")
            return
        }
        #expect(part.content == entries)
    }

    @Test func `a member's snapshot transfer does not restart when a compaction moves the entries`() throws {
        let other = try #require(fleet.nodes.first { $0 !== node })
        let server = try #require(other.kernel.hostedServers.first)
        other.kernel.simulateTransfer(of: name, from: source.uid, to: server, awaiting: .entries(after: .zero))
        fleet.run(milliseconds: 1_100)
        compact()
        #expect(try endRead(with: .gone) == 1)
        #expect(server.log.incoming != nil)
        #expect(try endRead(with: entries) == 2)
        #expect(other.jobs.contains { if case .writeChunk = $0.work { true } else { false } })
    }
}
