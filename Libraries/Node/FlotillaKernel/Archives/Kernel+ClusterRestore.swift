import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Servers that start with the archived data of another cluster.
///
/// Such a server is the only member of a new cluster, and has no vote. So it never leads with part of the state,
/// whatever happens in the meantime. Clients send it a snapshot, chunk by chunk, and then entries, which it takes as if
/// they came from a leader. The last entry is a configuration that gives it a vote. After that it is an ordinary
/// server, and members can be added.
extension Kernel {
    func restore(_ request: ArchiveRequest.RestoreServer, _ ticket: RequestTicket) {
        let member = Member(
            id: ServerID(cluster: request.name, node: identity.name), uid: request.uid, nodeID: identity.id,
            address: identity.address, role: .nonVoter)
        let start = PeerMessage.StartServer(
            cluster: request.cluster, name: request.name, machine: request.machine,
            machineConfiguration: request.machineConfiguration, initial: ClusterConfiguration(members: [member]))
        do throws(FlotillaError) {
            guard request.cluster != .none, request.uid != .none else {
                throw FlotillaError(.invalidArgument, "a member ID and a cluster ID are required")
            }
            try checkOwnDisk()
            // The server holds the name from here on, so of two rivals at least one sees the other.
            let server = try createServer(start)
            askAllNodes(
                PeerMessage.NameQuestion(name: request.name, cluster: request.cluster), for: .restore(server, ticket))
        } catch {
            respond(.error(error), to: ticket)
        }
    }

    /// All nodes have said whether they hold the name of a restore, or are silent. Lost servers don't count: they are a
    /// reason for a restore.
    func decideRestore(of server: HostedServer, rivals: [ServerSummary], _ ticket: RequestTicket) {
        guard !server.isDeleted else {
            return respond(
                .error(FlotillaError(.unknownServer, "\(server.creation.id) was stopped or deleted")), to: ticket)
        }
        if let rival = rivals.first(where: { $0.state != .lost }), server.core.term == .zero {
            delete(server, isGivenUp: true)
            return respond(.error(nameIsHeld(by: rival)), to: ticket)
        }
        guard durableStarts[server.uid] != nil else { return respond(.done, to: ticket) }
        durableStarts[server.uid]?.append(ticket)
    }

    /// Whether a server has only a part of an archived state, or nothing of it yet.
    func isWaitingForRestore(_ server: HostedServer) -> Bool {
        let members = server.core.configuration.members
        return members.count == 1 && members[0].uid == server.uid && !members[0].isVoter
    }

    private func refusal(of server: HostedServer) -> FlotillaError? {
        if let failure = server.failure { return halted(server, failure) }
        if isWaitingForRestore(server), durableStarts[server.uid] == nil { return nil }
        return FlotillaError(.clusterExists, "\(server.creation.id) is not waiting for a restore")
    }

    // MARK: The snapshot

    /// The response names the position of the next chunk, or none when the snapshot is installed.
    func receiveRestoredChunk(
        _ content: SnapshotPart.Content, at position: SnapshotPosition, of name: SnapshotName, for server: HostedServer,
        _ ticket: RequestTicket
    ) {
        if let refusal = refusal(of: server) { return respond(.error(refusal), to: ticket) }
        if server.core.commitIndex >= name.index {
            // The last chunk may come again, because its response was lost. A chunk of an older snapshot may only be late.
            guard server.core.logTerms.term(at: name.index) == name.term else {
                let reason = "\(server.creation.id) has been restored from another snapshot than \(name)"
                return respond(.error(FlotillaError(.invalidArgument, reason)), to: ticket)
            }
            return respond(.archive(.restored(next: nil)), to: ticket)
        }
        guard !server.restore.isRunning, server.restore.unreadFile == nil, !server.log.work.isInstalling
        else {
            return respond(
                .error(FlotillaError(.busy, "the state machine is being restored from the snapshot")), to: ticket)
        }
        guard name.index.rawValue < Self.highest, server.core.isCredible(name.term) else {
            return respond(
                .error(FlotillaError(.invalidArgument, "snapshot index or term out of range: \(name)")), to: ticket)
        }
        if server.log.incoming?.name != name {
            // As if a leader of the snapshot's term had offered it. That term must be durable before the installation.
            step(
                server,
                .message(
                    .installSnapshot(InstallSnapshot(term: name.term, index: name.index, indexTerm: name.term)),
                    from: restoreSource))
        }
        guard let incoming = server.log.incoming, incoming.name == name else {
            return respond(
                .error(FlotillaError(.busy, "the node has reached its limit of incoming snapshots")), to: ticket)
        }
        guard let awaited = incoming.awaitedChunk else {
            return respond(.error(FlotillaError(.busy, "the previous snapshot chunk is not written yet")), to: ticket)
        }
        guard awaited == position else {
            return respond(.archive(.restored(next: awaited)), to: ticket)
        }
        if case .gone = content {
            return respond(.error(FlotillaError(.invalidArgument, "the snapshot chunk is empty")), to: ticket)
        }
        server.uploader = ticket
        logs.writeChunk(content, for: server)
    }

    /// Responds to the client that has sent the latest chunk, if that client still waits.
    func answerUploader(of server: HostedServer, _ response: ClientResponse) {
        if let ticket = server.uploader.take() { respond(response, to: ticket) }
    }

    // MARK: Entries

    /// The client gets its response when the entries are applied.
    func appendRestoredEntries(_ entries: ByteBuffer, for server: HostedServer, _ ticket: RequestTicket) {
        if let refusal = refusal(of: server) { return respond(.error(refusal), to: ticket) }
        // The entries may give the server its vote, and the log of a leader can't be replaced by a snapshot.
        guard server.log.incoming == nil, !server.log.work.isInstalling else {
            return respond(.error(FlotillaError(.busy, "\(server.creation.id) is receiving a snapshot")), to: ticket)
        }
        if !entryMemory.fits(entries.readableBytes) || walStatus.limitReached
            || walStatus.diskFull
        {
            return respond(
                .error(
                    FlotillaError(
                        .busy,
                        """
                        node \(identity.name) has no memory or write-ahead log space for more entries now
                        """)), to: ticket)
        }
        do throws(FlotillaError) {
            let last = try append(entries, to: server)
            awaitApplied(AppliedEntry(index: last, term: .zero), by: server, ticket)
        } catch {
            respond(.error(error), to: ticket)
        }
    }

    /// Appends committed entries as if a leader had sent them.
    private func append(_ entries: ByteBuffer, to server: HostedServer) throws(FlotillaError) -> LogIndex {
        seal(server)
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
        let append = AppendEntries(
            term: max(term, server.core.term), previousIndex: last, previousTerm: lastTerm, commitIndex: last + count,
            count: count)
        do {
            try receive(append, entries, from: restoreSource, for: server)
        } catch {
            throw FlotillaError(.invalidArgument, "the entries after \(last) were rejected: \(error)")
        }
        return last + count
    }

    /// The highest index of a restored log. The cluster needs those above it for its own entries.
    private static let highest = Limits.position / 2

    /// The number of entries, the term of the last one, and the length of the longest body. The number is 0 if the
    /// bytes are not entries, or contain the end of a cluster.
    private static func measure(_ entries: ByteBuffer) -> (count: Int, term: Term, longest: Int) {
        entries.withUnsafeReadableBytes { bytes in
            var (position, count, term, longest) = (0, 0, Term.zero, 0)
            while position + EntryHeader.byteCount <= bytes.count, let base = bytes.baseAddress,
                let header = EntryHeader.loadTrusted(from: base + position), header.kind != .endOfLife
            {
                position += header.entryLength
                longest = max(longest, Int(header.bodyLength))
                guard position <= bytes.count else { break }
                count += 1
                term = header.term
            }
            // All bytes must belong to entries.
            return (position == bytes.count ? count : 0, term, longest)
        }
    }
}
