import DequeModule
import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Reads entries of the Raft log at the request of state machines.
extension Engine {
    /// Returns the index of the first entry in `slices` that adds `server` to the cluster's configuration. Returns
    /// `nil` if the member has already applied such an entry, or if `slices` contains no such entry.
    func entryOfJoining(_ server: HostedServer, in slices: @autoclosure () -> [ByteBuffer]) -> LogIndex? {
        guard !server.monitors.isMember else { return nil }
        server.monitors.isMember = isMember(server, at: server.applied)
        guard !server.monitors.isMember else { return nil }
        return slices().lazy.compactMap { $0.firstConfiguration(naming: server.uid) }.first
    }

    /// Returns whether `server` belonged to the cluster at the applied index `index`. A member that joined later also
    /// applies the entries from before it joined. A member that is restored from an archive does not belong to the
    /// cluster until it has received the whole archive.
    private func isMember(_ server: HostedServer, at index: LogIndex) -> Bool {
        if server.creation.initial.member(server.uid)?.isVoter == true { return true }
        let (position, configuration) =
            server.core.configuration(at: index) ?? (.zero, ClusterConfiguration(members: []))
        return position > .zero && configuration.member(server.uid) != nil
    }

    /// Starts the log reads that the state machine has requested for this member only. Each read waits until the entry
    /// that requested it is durable on this node, and until a leader is known that can append the commands that result
    /// from the read.
    func startMemberReadings(of server: HostedServer) {
        guard !server.monitors.memberReadings.isEmpty else { return }
        guard server.core.role == .leader || leaderElsewhere(of: server) != nil else { return }
        while let next = server.monitors.memberReadings.first, next.index <= server.core.durableIndex {
            server.monitors.memberReadings.removeFirst()
            read(next.reading, of: server)
        }
    }

    func read(_ reading: Effect.LogReading, of server: HostedServer) {
        let pending = PendingRead(indexes: reading.indexes) { _, _ in false }
        let ticket = server.monitors.readOrder.begin()
        start(WaitingEntryRead(reader: .machine(reading, ticket: ticket), pending: pending), of: server)
    }

    /// Passes the results of finished reads to the state machine, in the order in which it requested the reads.
    func releaseFinishedReads(of server: HostedServer) {
        while let (reading, entries) = server.monitors.readOrder.next() {
            var effects = Effects()
            server.call(.logRead) { _ in reading.then(entries, &effects) }
            issue(effects, of: server, asMember: reading.node != nil)
        }
    }

    /// Starts a read of log entries for a reader that tolerates missing entries.
    func start(_ read: WaitingEntryRead, of server: HostedServer) {
        let indexes = read.pending.indexes
        // An entry that is neither in memory nor in a segment was compacted or never existed, so it needs no disk read.
        let isAtHand = indexes.allSatisfy { server.table.contains($0) || server.log.segments.lookUp($0) == nil }
        guard isAtHand else { return fetchEntries(for: [read], of: server) }
        finish(read, with: ReadEntries(of: indexes, entries: indexes.map { server.table.entry(at: $0) }), of: server)
    }

    /// Handles a read whose entries are temporarily unreadable. A client receives a `busy` error and can retry. A state
    /// machine cannot retry, so the engine repeats the state machine's read until the read succeeds.
    func postpone(_ read: WaitingEntryRead, of server: HostedServer, _ reason: String) {
        guard case .machine(_, let ticket) = read.reader,
            server.postponedReads.count < Limits.openCommandsPerConnection
        else {
            return refuse(read, of: server, reason, .busy)
        }
        server.postponedReads.append(read.again)
        server.monitors.readOrder.abandon(ticket)
        releaseFinishedReads(of: server)
    }

    /// Retries the state machine's postponed log reads. Called once per second for each member that has such reads.
    func repeatPostponedReads(of server: HostedServer) {
        guard !server.postponedReads.isEmpty else { return }
        let reads = server.postponedReads
        server.postponedReads = []
        // Retry each read in a separate job, so that an entry that no member can supply does not block the other reads.
        for read in reads { fetchEntries(for: [read], of: server) }
    }
}

extension ByteBuffer {
    /// Returns the index of the first configuration entry that contains the member `uid`, or `nil` if there is none.
    /// The buffer must contain consecutive entries that have been validated.
    fileprivate func firstConfiguration(naming uid: ServerUID) -> LogIndex? {
        withUnsafeReadableBytes { bytes in
            var position = 0
            while let base = bytes.baseAddress, position + EntryHeader.byteCount <= bytes.count,
                let header = EntryHeader.loadTrusted(from: base + position)
            {
                let start = readerIndex + position + EntryHeader.byteCount
                if header.kind == .configuration, let body = getSlice(at: start, length: Int(header.bodyLength)) {
                    var reader = WireReader(body)
                    if (try? ClusterConfiguration(from: &reader))?.member(uid) != nil { return header.index }
                }
                position += header.entryLength
            }
            return nil
        }
    }
}
