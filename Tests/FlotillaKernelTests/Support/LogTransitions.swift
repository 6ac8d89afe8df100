import FlotillaStorage
import FlotillaWire
import NIOCore

@testable import FlotillaKernel
@testable import FlotillaLog

// These functions bring a log into a state through the log's own transitions, without the jobs that would write files.

extension ServerLog {
    /// Begins and ends a flush that writes a segment.
    func simulateFlush(of segment: Segment, truncatedFrom index: LogIndex? = nil) {
        work.begin(.flush)
        if let index { truncate(from: index) }
        addFlushed([segment], through: segment.last)
        work.end(.flush)
    }

    /// Begins and ends a compaction that writes a segment. `flushed` does not change.
    func simulateCompaction(into segment: Segment) {
        work.begin(.compaction)
        addCommitted([segment])
        work.end(.compaction)
    }
}

extension Kernel {
    /// Begins and ends the write of a server's own snapshot.
    func simulateSnapshot(_ file: SnapshotFile, of server: HostedServer) {
        server.log.work.beginSnapshot()
        logs.snapshotWritten(file, for: server)
    }

    /// Begins an incoming transfer whose earlier chunks are already written. No message is sent.
    ///
    /// - Parameter next: the position of the next chunk; `nil` if the snapshot is complete.
    func simulateTransfer(
        of name: SnapshotName, from sender: ServerUID, to server: HostedServer, awaiting next: SnapshotPosition?
    ) {
        var transfer = IncomingTransfer(id: logs.receivers.add(server.uid), name: name, sender: sender, at: now)
        transfer.beginWriting()
        transfer.endWriting(next: next, at: now)
        server.log.incoming = transfer
        trackTimeouts(of: server)
    }

    /// Starts the job that writes a chunk of the incoming snapshot. The job must end with `progress` or an error.
    func writeSampleChunk(for server: HostedServer) {
        logs.writeChunk(.file(bytes: ByteBuffer(string: "12345"), length: 5), for: server)
    }

    /// Ends the incoming transfer as if the sender no longer had the snapshot.
    func abandonTransfer(of server: HostedServer) { logs.writeChunk(.gone, for: server) }
}
