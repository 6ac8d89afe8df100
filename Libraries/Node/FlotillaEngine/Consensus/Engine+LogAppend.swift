import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Appends entries to a member's log, and truncates the log. New entries accumulate in the open batch, which is passed
/// to the memory table and the write-ahead log when it is sealed.
extension Engine {
    func truncate(_ server: HostedServer, from index: LogIndex) {
        seal(server)
        server.counters.truncations += 1
        displace(server.pending.drainWithIndexes(from: index), of: server)
        entryMemory.update(server.table) { table in
            // The truncation point may precede the memory table, because after a restart uncommitted entries may exist
            // only in segments.
            if index >= table.firstIndex { table.truncate(from: index) } else { table.reset(after: index.previous) }
        }
        logs.truncate(server, from: index)
        server.segmentReads.releaseFetched()
        server.restart.lastIndex = min(server.restart.lastIndex, index.previous)
        if server.core.endIndex == nil { delegate.clusterEndTruncated(of: server) }
        refreshMembers(of: server)
    }

    func appendNoop(at index: LogIndex, for server: HostedServer) {
        let hasReadLog = server.failure == nil && server.hasMachine && server.applied == index.previous
        appendNoop(naming: hasReadLog ? delegate.versionToRun(server) : server.machineVersion, at: index, for: server)
        server.isVersionUndecided = !hasReadLog
    }

    func appendNoop(naming version: MachineVersion, at index: LogIndex, for server: HostedServer) {
        server.proposedVersion = version
        var body = ByteBuffer()
        body.writeLittle(version.rawValue)
        // In the first entry after a shrink, store a time-based lower bound for new revisions, lock tokens and job IDs,
        // so that they exceed any that the lost members may have issued.
        if FormatRules(server.core.formatLevel).storesNumberFloor, server.core.configurationIndex == index.previous,
            server.core.logTerms.skipsTerms(at: index.previous)
        {
            body.writeLittle(max(wallClock, server.logClock.time) / 1_000)
        }
        append(.noop, body: body, at: index, for: server)
    }

    func appendConfiguration(
        _ configuration: ClusterConfiguration, at index: LogIndex, for server: HostedServer
    ) {
        var body = ByteBuffer()
        configuration.encodeWhole(into: &body)
        append(.configuration, body: body, at: index, for: server)
        refreshMembers(of: server)
    }

    func append(_ kind: EntryKind, body: ByteBuffer, at index: LogIndex, for server: HostedServer, mark: UInt16 = 0) {
        openBatch(of: server, at: index, reserving: EntryHeader.byteCount + body.readableBytes)
        var header = EntryHeader(
            kind: kind, bodyLength: UInt32(body.readableBytes), index: index, term: server.core.term,
            time: entryTime(for: server),
            bodyChecksum: body.withUnsafeReadableBytes { Checksum.crc32c($0) })
        header.mark = mark
        open.bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: EntryHeader.byteCount) { bytes in
            guard let base = bytes.baseAddress else { return 0 }
            header.store(to: base)
            return EntryHeader.byteCount
        }
        open.bytes.writeImmutableBuffer(body)
        open.count += 1
        open.lastTerm = server.core.term
    }

    /// Prepares the open batch, the buffer that collects newly appended entries, for an entry of `server` at `index`.
    /// First stores (seals) the batch's current entries if they belong to another member, or if the batch has no space
    /// for `bytes` more bytes.
    func openBatch(of server: HostedServer, at index: LogIndex, reserving bytes: Int) {
        if open.server !== server || open.bytes.readableBytes + bytes > Limits.appendBytes { sealOpenBatch() }
        if open.count == 0 {
            open.server = server
            open.first = index
            open.epoch = server.core.logEpoch
            open.bytes.reserveCapacity(bytes)
        }
        precondition(
            open.first + open.count == index, "an entry for \(index) comes behind \(open.count) from \(open.first) on")
    }

    /// Seals the buffer of newly appended entries (the open batch) if it belongs to `server`, so that all of the
    /// member's entries are in its memory table and queued for the write-ahead log.
    package func seal(_ server: HostedServer) { if open.server === server { sealOpenBatch() } }

    /// Adds the entries of the open batch to their member's memory table, and queues them for the write-ahead log.
    func sealOpenBatch() {
        guard let server = open.server.take() else { return }
        if open.count > 0, !server.isObsolete {
            store(open.bytes, first: open.first, count: open.count, lastTerm: open.lastTerm, open.epoch, of: server)
        }
        open.count = 0
        // Reuse the buffer after a small batch, which was copied. A large batch keeps its buffer, so start a new
        // buffer.
        if open.bytes.readableBytes < MemoryTable.smallBatchBytes {
            open.bytes.clear()
        } else {
            open.bytes = ByteBuffer()
        }
    }

    private func store(
        _ bytes: ByteBuffer, first: LogIndex, count: Int, lastTerm: Term, _ epoch: LogEpoch, of server: HostedServer
    ) {
        entryMemory.append(bytes, first: first, count: count, to: server.table)
        noteTail(of: server, after: bytes.readableBytes)
        capacity.backlog.add(bytes.readableBytes)
        appendWindow.recordWrite(by: server.slot, at: now)
        let written = bytes.readableBytes < MemoryTable.smallBatchBytes ? recordBytes.copy(bytes) : bytes
        output.records.append(
            .entries(
                EntriesRecord(
                    uid: server.uid, epoch: epoch, first: first, count: count, lastTerm: lastTerm, bytes: written)))
    }

    @inline(__always)
    func accept(_ received: borrowing ReceivedEntries, skipping skip: Int, for server: HostedServer) {
        guard skip < received.count else { return }
        let bytes = received.bytes(skipping: skip)
        let (first, count) = (received.first + skip, received.count - skip)
        // Store the entries directly, without collecting them in the `open` buffer, if they are small and so are copied
        // anyway, or if they fill at least half of their receive buffer, which can then be retained without much waste.
        let isSmall = bytes.readableBytes < MemoryTable.smallBatchBytes
        if open.server !== server, isSmall || 2 * bytes.readableBytes >= bytes.storageCapacity {
            store(bytes, first: first, count: count, lastTerm: received.lastTerm, server.core.logEpoch, of: server)
        } else {
            openBatch(of: server, at: first, reserving: bytes.readableBytes)
            open.bytes.writeRaw(bytes)
            open.count += count
            open.lastTerm = received.lastTerm
        }
        // Set the log clock to the leader's timestamp, regardless of this node's wall clock. This may move the log
        // clock backwards if truncated entries had later timestamps.
        server.logClock.follow(received.lastTime, at: now)
    }
}

extension LogTerms {
    /// Returns whether the term increases at `index` by the large step that only a shrink causes. Shrinks by earlier
    /// releases did not skip terms.
    package func skipsTerms(at index: LogIndex) -> Bool {
        guard index > .zero, let term = self.term(at: index), let before = self.term(at: index.previous) else {
            return false
        }
        return term.rawValue >= before.rawValue + RaftServer.termsSkipped
    }
}
