import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Reads log entries that are not in memory from segments, for the state machine and for queries.
extension Engine {
    // MARK: For the state machine

    /// Starts a job that reads from segments the entries that the member must apply next.
    func readForReplay(of server: HostedServer, through last: LogIndex) {
        guard !server.segmentReads.isReplaying, server.segmentReads.retryAt == nil else { return }
        let slices = server.log.segments.slices(
            from: server.applied.next, through: min(last, server.table.firstIndex.previous))
        guard let first = slices.first else {
            let message =
                "its entries from \(server.applied.next) on are neither in memory, which begins at "
                + "\(server.table.firstIndex), nor in segments, though they were through \(server.log.flushed)"
            return halt(server, MachineFailure(index: server.applied.next, message: message), isLocal: true)
        }
        server.segmentReads.beginReplay()
        start(.read(slices, maxBytes: replayBytes), of: server.uid, .replay(first.firstEntry))
    }

    // MARK: Memory

    /// Releases the entries that were read from segments and are no longer needed. Called once per second for each
    /// active member, because a member that becomes idle would otherwise keep the entries in memory indefinitely.
    func releaseReadEntries(of server: HostedServer) {
        if let last = server.segmentReads.replay.last?.last, last <= server.applied || server.failure != nil {
            server.segmentReads.releaseReplay()
        }
        if !server.segmentReads.fetched.isEmpty { releaseFetchedEntries(of: server) }
    }

    // MARK: For queries

    /// Reads the requested entries that are not in memory from segments, and then calls `finish` for each read.
    ///
    /// - Parameter reads: The reads, which must all come from the same connection or all from the state machine.
    func fetchEntries(for reads: [WaitingEntryRead], of server: HostedServer) {
        guard let first = reads.first else { return }
        guard let id = first.link else { return lookUp(reads, of: server) }
        guard let link = links[id] else { return }
        if mayRun(needing: .read, in: server.flow, on: link) { return lookUp(reads, of: server) }
        let bytes = reads.reduce(0) { $0 + $1.estimatedBytes }
        queueWork(needing: .read, in: server.flow, on: link, bytes: bytes) { [unowned self] in
            lookUp(reads, of: server)
            return true
        } refuse: { [unowned self] error in
            for read in reads { refuse(read, of: server, error.message, error.code) }
        }
    }

    private func lookUp(_ reads: [WaitingEntryRead], of server: HostedServer) {
        let wanted = reads.flatMap { read in
            read.pending.indexes.compactMap { index -> (index: LogIndex, segment: Segment?)? in
                server.table.contains(index) ? nil : (index, server.log.segments.lookUp(index))
            }
        }
        let places = wanted.map { SegmentedEntry(index: $0.index, segment: $0.segment?.number) }
        let first = reads[0].pending.indexes.count { !server.table.contains($0) }
        start(
            .lookUp(wanted, maxBytes: AnswerBudget.readBytes, atLeast: first), of: server.uid,
            .lookUp(reads.map { inMemory($0, of: server) }, places))
    }

    /// Returns a copy of `read` that retains the requested entries that are in memory now. The memory table may release
    /// those entries before the remaining entries have been read from disk.
    private func inMemory(_ read: WaitingEntryRead, of server: HostedServer) -> WaitingEntryRead {
        var read = read
        read.entries = read.pending.indexes.map { server.table.entry(at: $0) }
        read.isInMemory = read.pending.indexes.map { server.table.contains($0) }
        return read
    }

    /// Completes the waiting reads with the entries that a job has read from segments.
    ///
    /// - Parameter entries: The results for a prefix of `wanted`. An element is `nil` if the entry was not found.
    func lookedUp(
        _ entries: [ByteBuffer?], of wanted: [SegmentedEntry], for reads: [WaitingEntryRead], of server: HostedServer
    ) {
        server.counters.entriesFetched += UInt64(entries.count)
        var next = 0
        for (place, read) in reads.enumerated() {
            guard next + read.isInMemory.count(where: { !$0 }) <= entries.count else {
                // The job reached its size limit, so start another job for the remaining reads.
                return fetchEntries(for: reads[place...].map(\.again), of: server)
            }
            var all = read.entries
            var missing: LogIndex?
            var hasMoved = false
            for place in all.indices where !read.isInMemory[place] {
                all[place] = entries[next]
                if entries[next] == nil {
                    if isNowhere(wanted[next], of: server) { missing = wanted[next].index } else { hasMoved = true }
                }
                next += 1
            }
            // Repeat the read if a compaction moved a requested entry to another segment while the job ran. A query's
            // read is not repeated here, because a query that lacks an entry is evaluated again instead.
            if hasMoved, !read.isOfQuery {
                fetchEntries(for: [read.again], of: server)
                continue
            }
            if case .request(let ticket) = read.reader {
                show(all.first?.flatMap { LogEntry($0) }, of: server, at: read.pending.indexes[0], to: ticket)
                continue
            }
            // A missing entry makes a query fail. Other readers, such as the state machine, receive `nil` for the
            // entry.
            if let missing, case .query(let query) = read.reader {
                if query.attempts == 1, query.context.index < server.applied {
                    // Evaluate the query once more, because a newer command may have overwritten the value, and its old
                    // entry may have been compacted during the read.
                    evaluateAgain(query, of: server)
                } else {
                    refuse(read, of: server, missing: missing)
                }
                continue
            }
            finish(read, with: ReadEntries(of: read.pending.indexes, entries: all), of: server)
        }
    }

    /// Returns whether an entry that a read did not find is really missing, meaning that the entry is not in memory and
    /// has not moved to another segment.
    private func isNowhere(_ entry: SegmentedEntry, of server: HostedServer) -> Bool {
        !server.table.contains(entry.index)
            && server.log.segments.lookUp(entry.index)?.number == entry.segment
    }

    /// Rejects a query that needs an entry that is neither in memory nor in a segment.
    private func refuse(_ read: WaitingEntryRead, of server: HostedServer, missing index: LogIndex) {
        let entry = "entry \(index) of \(server.creation.id), which it needs,"
        if server.log.work.isInstalling {
            refuse(read, of: server, "\(entry) is being replaced by a snapshot from another member", .busy)
        } else if index <= server.log.floorIndex, logs.fillGaps(of: server) {
            refuse(read, of: server, "\(entry) is missing, and is being fetched from the other members", .busy)
        } else {
            refuse(read, of: server, "\(entry) is neither in memory nor on disk", .internalError)
        }
    }

    /// Responds to a client's request to read a log entry. If the entry was overwritten during the read, the entry is
    /// read again.
    private func show(_ entry: LogEntry?, of server: HostedServer, at index: LogIndex, to ticket: RequestTicket) {
        if let entry, let term = server.core.logTerms.term(at: index), term != entry.term {
            return readEntry(at: index, of: server, ticket)
        }
        respond(.entryRead(entry), from: server, to: ticket)
    }

    /// Handles a failed segment read by rejecting or postponing the waiting reads. If possible, the unreadable entries
    /// are fetched from other members.
    func couldNotLookUp(_ reads: [WaitingEntryRead], _ error: StorageError, of server: HostedServer) {
        if error.code == .fileSystem {
            server.counters.failedReads += 1
            let isFetched = logs.repair(server, after: error)
            let reason =
                "an entry that it needs can't be read now\(isFetched ? ", and is fetched from the other members" : "")"
            for read in reads { postpone(read, of: server, "\(reason): \(error)") }
            // Transfer leadership if this member is leader, because a leader must be able to read its Raft log.
            handOver(server, because: .cannotServe)
        } else if error.code == .corrupt, logs.repair(server, after: error) {
            for read in reads {
                // Choose the message for each read separately, because the failed job also served queries that do not
                // need the corrupted entry.
                let isLost = read.pending.indexes.contains(where: server.log.repairBacklog.lostIndexes.contains)
                let outlook =
                    isLost ? "no other member had it; write its value again" : "is being fetched from the other members"
                postpone(read, of: server, "an entry that it needs is corrupted, and \(outlook): \(error)")
            }
        } else {
            for read in reads {
                refuse(read, of: server, "an entry that it needs can't be read: \(error)", .internalError)
            }
        }
    }
}

extension SegmentSlice {
    var firstEntry: SegmentedEntry { SegmentedEntry(index: range.lowerBound, segment: segment.number) }
}
