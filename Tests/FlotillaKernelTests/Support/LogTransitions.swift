import FlotillaStorage
import FlotillaWire
import NIOCore

@testable import FlotillaEngine
@testable import FlotillaKernel
@testable import FlotillaLog

// These helpers put a member's log into a given state by calling the log's real state transitions, without running the
// jobs that would write files.

extension ServerLog {
    /// Simulates a completed flush that has written `segment`.
    func simulateFlush(of segment: Segment, truncatedFrom index: LogIndex? = nil) {
        work.begin(.flush)
        if let index { truncate(from: index) }
        addFlushed([segment], through: segment.last)
        work.end(.flush)
    }

    /// Simulates a completed compaction that has written `segment`. The log's `flushed` index does not change.
    func simulateCompaction(into segment: Segment) {
        work.begin(.compaction)
        addCommitted([segment])
        work.end(.compaction)
    }
}

extension Kernel {
    /// Simulates that `server` has finished writing its own snapshot `file`.
    func simulateSnapshot(_ file: SnapshotFile, of server: HostedServer) {
        server.log.work.beginSnapshot()
        engine.logs.snapshotWritten(file, for: server)
    }

    /// Simulates an incoming snapshot transfer whose earlier chunks are already written. No message is sent.
    ///
    /// - Parameter next: The position of the next chunk, or `nil` if the snapshot is complete.
    func simulateTransfer(
        of name: SnapshotName, from sender: ServerUID, to server: HostedServer, awaiting next: SnapshotPosition?
    ) {
        var transfer = IncomingTransfer(id: engine.logs.receivers.add(server.uid), name: name, sender: sender, at: now)
        transfer.beginWriting()
        transfer.endWriting(next: next, at: now)
        server.log.incoming = transfer
        engine.trackTimeouts(of: server)
    }

    /// Starts the job that writes a chunk of the incoming snapshot. The test must complete the job with a `progress`
    /// result or an error.
    func writeSampleChunk(for server: HostedServer) {
        engine.logs.writeChunk(.file(bytes: ByteBuffer(string: "12345"), length: 5), for: server)
    }

    /// Aborts the incoming snapshot transfer as if the sender no longer had the snapshot.
    func abandonTransfer(of server: HostedServer) { engine.logs.writeChunk(.gone, for: server) }
}
