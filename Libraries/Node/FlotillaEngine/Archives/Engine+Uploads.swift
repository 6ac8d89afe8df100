import FlotillaConsensus
import FlotillaLog
import FlotillaWire
import NIOCore

/// Loads the snapshot and the entries of a backup into a member, which treats the backup as its leader.
extension Engine {
    /// Prepares a member to receive a snapshot from a backup, as if a leader in the snapshot's term had offered the
    /// snapshot, because that term must be durable before the snapshot is installed.
    package func offerRestoredSnapshot(_ name: SnapshotName, to server: HostedServer) {
        let offer = InstallSnapshot(term: name.term, index: name.index, indexTerm: name.term)
        step(server, .message(.installSnapshot(offer), from: restoreSource))
    }

    /// Writes the next chunk of the offered snapshot, and responds when it is written or the snapshot is installed.
    package func writeRestoredChunk(_ content: SnapshotPart.Content, for server: HostedServer, _ ticket: RequestTicket)
    {
        server.uploader = ticket
        logs.writeChunk(content, for: server)
    }

    /// Responds to the client that is uploading a snapshot to `server`, if the client is still waiting for the response
    /// to its latest chunk.
    package func answerUploader(of server: HostedServer, _ response: ClientResponse) {
        if let ticket = server.uploader.take() { respond(response, to: ticket) }
    }

    /// Appends entries as if a leader had sent them, and commits the member's whole log.
    package func commitRestored(
        _ entries: ByteBuffer, count: Int, term: Term, to server: HostedServer
    ) throws(FlotillaError) {
        let last = server.core.lastIndex
        let append = AppendEntries(
            term: max(term, server.core.term), previousIndex: last, previousTerm: server.core.lastTerm,
            commitIndex: last + count, count: count)
        do {
            try receive(append, entries, from: restoreSource, for: server)
        } catch {
            throw FlotillaError(.invalidArgument, "the entries after \(last) were rejected: \(error)")
        }
    }
}
