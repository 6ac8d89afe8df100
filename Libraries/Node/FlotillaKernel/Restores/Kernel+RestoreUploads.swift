import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Creates the staged member of a restore, and receives its data. The client sends a snapshot in chunks and then log
/// entries, which the member processes as if a leader had sent them. `Kernel+RestoreDecisions` has the remaining steps.
extension Kernel {
    func stage(_ request: ArchiveRequest.RestoreServer, _ ticket: RequestTicket) {
        let member = Member(
            id: ServerID(cluster: request.name, node: identity.name), uid: request.uid, nodeID: identity.id,
            address: identity.address, role: .nonVoter)
        let start = PeerMessage.StartServer(
            cluster: request.cluster, name: request.name, machine: request.machine,
            machineConfiguration: request.machineConfiguration, initial: ClusterConfiguration(members: [member]))
        do throws(FlotillaError) {
            guard request.cluster != .none, request.uid != .none, !request.name.isCatalogue else {
                throw FlotillaError(.invalidArgument, "a member ID and a cluster ID are required")
            }
            try checkOwnDisk()
            guard restoredServers.count < Limits.restoresPerNode || servers[request.uid] != nil else {
                throw FlotillaError(
                    .refused, "node \(identity.name) already has \(Limits.restoresPerNode) restores and frozen copies")
            }
            let server = try createServer(start, staging: Staging(mayUseReserve: request.mayUseReserve, at: now))
            guard let staging = server.fleet.staging else { throw notStaged(server) }
            staging.noteRequest(on: ticket.link, at: now)
            guard durableStarts[server.uid] != nil else { return engine.respond(.done, to: ticket) }
            durableStarts[server.uid]?.append(ticket)
        } catch {
            engine.respond(.error(error), to: ticket)
        }
    }

    func notStaged(_ server: HostedServer) -> FlotillaError {
        FlotillaError(.clusterExists, "\(server.creation.id) is not waiting for a restore")
    }

    /// Returns the reason why a member takes no more data, or `nil` if it does.
    func refusalOfUpload(to server: HostedServer, _ ticket: RequestTicket) -> FlotillaError? {
        if let failure = server.failure { return engine.halted(server, failure) }
        guard let staging = server.fleet.staging, server.isHidden, staging.attempt == nil,
            durableStarts[server.uid] == nil
        else { return notStaged(server) }
        staging.noteRequest(on: ticket.link, at: now)
        return nil
    }

    // MARK: The snapshot

    /// Writes one chunk of the snapshot that a client is restoring. The response contains the position of the next
    /// expected chunk, or no position once the snapshot is installed.
    func receiveRestoredChunk(
        _ content: SnapshotPart.Content, at position: SnapshotPosition, of name: SnapshotName, for server: HostedServer,
        _ ticket: RequestTicket
    ) {
        if let refusal = refusalOfUpload(to: server, ticket) { return engine.respond(.error(refusal), to: ticket) }
        if server.core.commitIndex >= name.index {
            // The member has already committed the snapshot's index. Report success if the client is resending the last
            // chunk after a lost response, but reject a delayed chunk of a different snapshot.
            guard server.core.logTerms.term(at: name.index) == name.term else {
                let reason = "\(server.creation.id) has been restored from another snapshot than \(name)"
                return engine.respond(.error(FlotillaError(.invalidArgument, reason)), to: ticket)
            }
            return engine.respond(.archive(.restored(next: nil)), to: ticket)
        }
        guard !server.restore.isRunning, server.restore.unreadFile == nil, !server.log.work.isInstalling
        else {
            return engine.respond(
                .error(FlotillaError(.busy, "the state machine is being restored from the snapshot")), to: ticket)
        }
        guard name.index.rawValue < Self.highest, server.core.isCredible(name.term) else {
            return engine.respond(
                .error(FlotillaError(.invalidArgument, "snapshot index or term out of range: \(name)")), to: ticket)
        }
        if server.log.incoming?.name != name { engine.offerRestoredSnapshot(name, to: server) }
        guard let incoming = server.log.incoming, incoming.name == name else {
            return engine.respond(
                .error(FlotillaError(.busy, "the node has reached its limit of incoming snapshots")), to: ticket)
        }
        guard let awaited = incoming.awaitedChunk else {
            return engine.respond(
                .error(FlotillaError(.busy, "the previous snapshot chunk is not written yet")), to: ticket)
        }
        guard awaited == position else {
            return engine.respond(.archive(.restored(next: awaited)), to: ticket)
        }
        do throws(FlotillaError) {
            switch (content, position) {
            case (.gone, _): throw FlotillaError(.invalidArgument, "the snapshot chunk is empty")
            case (.file(let bytes, let length), .file(let offset)):
                let rest = Int(min(length - min(length, offset), Limits.position)) - bytes.readableBytes
                try admitRestored(bytes.readableBytes, announced: max(0, rest), for: server)
            case (.file(let bytes, _), _), (.entries(let bytes, _), _):
                try admitRestored(bytes.readableBytes, for: server)
            }
        } catch { return engine.respond(.error(error), to: ticket) }
        engine.writeRestoredChunk(content, for: server, ticket)
    }

    // MARK: Entries

    /// Appends log entries from a backup to a member that is being restored, and responds when the entries are applied.
    func appendRestoredEntries(_ entries: ByteBuffer, for server: HostedServer, _ ticket: RequestTicket) {
        if let refusal = refusalOfUpload(to: server, ticket) { return engine.respond(.error(refusal), to: ticket) }
        // Reject entries while a snapshot is being received. The snapshot would replace them.
        guard server.log.incoming == nil, !server.log.work.isInstalling else {
            return engine.respond(
                .error(FlotillaError(.busy, "\(server.creation.id) is receiving a snapshot")), to: ticket)
        }
        if !engine.hasCapacity(forEntries: entries.readableBytes) {
            return engine.respond(
                .error(
                    FlotillaError(
                        .busy,
                        """
                        node \(identity.name) has no memory or write-ahead log space for more entries now
                        """)), to: ticket)
        }
        do throws(FlotillaError) {
            try admitRestored(entries.readableBytes, for: server)
            let last = try append(entries, to: server)
            engine.awaitApplied(AppliedEntry(index: last, term: .zero), by: server, ticket)
        } catch {
            engine.respond(.error(error), to: ticket)
        }
    }

    /// Checks a client's entries, and appends them.
    private func append(_ entries: ByteBuffer, to server: HostedServer) throws(FlotillaError) -> LogIndex {
        engine.seal(server)
        let (count, term, longest) = Self.measure(entries)
        let last = server.core.lastIndex
        guard longest <= configuration.commandBytes else {
            throw FlotillaError(
                .invalidArgument,
                "an entry has \(longest) bytes, the limit of \(identity.name) is \(configuration.commandBytes)")
        }
        guard count > 0, let lastTerm = server.core.logTerms.term(at: last), term >= lastTerm,
            server.core.isCredible(term), (last + count).rawValue < Self.highest
        else {
            throw FlotillaError(.invalidArgument, "the request has no valid entries to follow entry \(last)")
        }
        try engine.commitRestored(entries, count: count, term: term, to: server)
        return last + count
    }

    /// The upper bound on the indexes in a restored log. Higher indexes are reserved for the entries that the cluster
    /// appends later.
    private static let highest = Limits.position / 2

    /// Returns the number of encoded entries, the term of the last entry, and the length of the longest body. The count
    /// is 0 if the bytes are malformed, or contain an entry that would delete the cluster or change its members.
    private static func measure(_ entries: ByteBuffer) -> (count: Int, term: Term, longest: Int) {
        entries.withUnsafeReadableBytes { bytes in
            var (position, count, term, longest) = (0, 0, Term.zero, 0)
            while position + EntryHeader.byteCount <= bytes.count, let base = bytes.baseAddress,
                let header = EntryHeader.loadTrusted(from: base + position), header.kind != .endOfLife,
                header.kind != .configuration
            {
                position += header.entryLength
                longest = max(longest, Int(header.bodyLength))
                guard position <= bytes.count else { break }
                count += 1
                term = header.term
            }
            // Treat the buffer as invalid unless it ends exactly at the end of an entry.
            return (position == bytes.count ? count : 0, term, longest)
        }
    }
}
