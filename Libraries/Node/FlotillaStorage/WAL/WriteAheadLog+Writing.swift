import DequeModule
import FlotillaWire
import NIOCore

/// How the log assembles batches, writes them and makes them durable.
extension WriteAheadLog {
    /// Starts the next operation, unless one is in flight or there is nothing to do.
    func pump() {
        guard started, failure == nil, step == nil else { return }
        guard batchWithoutSpace == nil else {
            if stopping { retry() }
            return
        }
        guard !queue.isEmpty || !checkpoint.isEmpty else {
            if stopping { stopWhenSealed() }
            return
        }
        guard let current else {
            openNext()
            return
        }
        assemble(current)
        guard failure == nil else { return }
        if !builder.isEmpty {
            write(current)
        } else if !queue.isEmpty {
            // The next record does not fit into the current file, so open the next file. Fail only if the record does
            // not fit after the checkpoint of an unused file that already has the required length.
            if current.isUsed || current.header.length < leastFileBytes { openNext() } else { failForSize() }
        } else {
            settleDroppedRecords()
            if stopping { stopWhenSealed() }
        }
    }

    /// Adds the records that were dropped from the queue to the count in `status.settled`. Normally the next durable
    /// batch updates that count, but if no batch follows, the log's owner would wait for those records indefinitely.
    private func settleDroppedRecords() {
        guard taken > status.settled else { return }
        status.settled = taken
        handlers.durable([], status)
    }

    /// Returns the number of bytes that remain in the current file for a batch with records. The file's last block is
    /// reserved for a seal (an empty batch).
    private func spaceForBatch(_ current: Current) -> Int {
        let end = current.header.length - UInt64(WALFormat.blockBytes)
        return end > current.offset ? Int(end - current.offset) : 0
    }

    private func assemble(_ current: Current) {
        builder.begin(seed: current.seed, offset: current.offset)
        let space = spaceForBatch(current)
        appendCheckpointItems(space: space)
        guard checkpoint.isEmpty else { return }
        while let next = queue.popFirst() {
            switch consume next {
            case .entries(let entries, let isLast):
                guard add(entries, limit: limit(space)) else { return queue.prepend(.entries(entries, isLast: isLast)) }
                if isLast { taken += 1 }
            case .other(let record):
                guard add(record, limit: limit(space)) else { return queue.prepend(.other(record)) }
                taken += 1
            }
        }
    }

    /// Adds entries to the batch, or drops them if their member is deleted or `lost`.
    ///
    /// - Returns: `false` if the entries don't fit.
    private func add(_ entries: EntriesRecord, limit: Int) -> Bool {
        if isWanted(of: entries.uid) {
            guard builder.append(entries, limit: limit) != nil else { return false }
            current?.isUsed = true
            contents.add(entries)
            nodeState.extend(by: entries)
            collector.add(entries)
        }
        status.queuedBytes -= entries.bytes.readableBytes
        return true
    }

    /// Adds a record other than entries to the batch, or drops the record if its member is deleted or `lost`.
    ///
    /// - Returns: `false` if the record doesn't fit.
    private func add(_ record: WALRecord, limit: Int) -> Bool {
        guard isWanted(record) else { return true }
        guard builder.append(.record(record), limit: limit) != nil else { return false }
        current?.isUsed = true
        if case .truncated(let uid, let index) = record { contents.truncate(uid, from: index) }
        if case .filesReleased(let oldest) = record { releasing = max(oldest, releasing ?? 0) }
        nodeState.apply(record)
        collector.add(record)
        return true
    }

    /// Returns the maximum length of the batch including the next record. Only the first record of a batch may exceed
    /// `batchLimit`.
    private func limit(_ space: Int) -> Int { builder.isEmpty ? space : min(space, settings.batchLimit) }

    /// Returns whether to write a record. The log drops the records of deleted and `lost` members. A record of a member
    /// that was never created is a bug in the caller and fails a precondition, because the record would make the file
    /// unreadable.
    private func isWanted(_ record: WALRecord) -> Bool {
        switch record {
        case .serverCreated(let creation): return !nodeState.isDeleted(creation.uid)
        case .serverLost(let uid), .serverDeleted(let uid, _, _, _): return !nodeState.isDeleted(uid)
        default: return record.uid.map(isWanted) ?? true
        }
    }

    private func isWanted(of uid: ServerUID) -> Bool {
        guard !nodeState.isLive(uid) else { return true }
        precondition(
            nodeState.isDeleted(uid) || nodeState.isLost(uid), "a record of server \(uid), which was never created")
        return false
    }

    private func appendCheckpointItems(space: Int) {
        while let item = checkpoint.first {
            var marked = item
            if case .checkpointEnd = item {
                marked = .checkpointEnd(records: checkpointRecords, checksum: checkpointChecksum)
            }
            guard let checksum = builder.append(marked, limit: limit(space)) else {
                if builder.isEmpty { failForSize() }
                return
            }
            checkpoint.removeFirst()
            guard case .record = item else { continue }
            checkpointRecords += 1
            checkpointChecksum = withUnsafeBytes(of: checksum.littleEndian) {
                Checksum.crc32c($0, continuing: checkpointChecksum)
            }
        }
    }

    private func failForSize() {
        fail(
            StorageError(
                .tooLarge,
                """
                the metadata that the write-ahead log repeats in each file leaves no space for the next record, even \
                at the maximum file size of \(WALFormat.fileBytesMax) bytes; delete clusters
                """))
    }

    private func write(_ current: Current) {
        let (bytes, checksum) = builder.finish(
            number: position.nextBatch, previousChecksum: position.previousChecksum)
        write(BatchInFlight(bytes: bytes, records: builder.recordCount, checksum: checksum), to: current)
    }

    /// Submits the write of the batch that `builder` holds.
    func write(_ flight: BatchInFlight, to current: Current) {
        submit(
            .write(current.file, at: current.offset, count: flight.bytes, from: builder.memory), .writing(flight))
    }

    func written(_ flight: BatchInFlight) {
        guard let current else { preconditionFailure("a batch without a file") }
        if let sync = mode.sync(current.file) {
            submit(sync, .syncing(flight))
        } else {
            durable(flight)
        }
    }

    /// Handles a batch that has become durable. Notifies the log's owner before starting the next batch, because
    /// starting a batch may take a long time.
    func durable(_ flight: BatchInFlight) {
        current?.offset += UInt64(flight.bytes)
        status.lastBatch = position.nextBatch
        position.nextBatch += 1
        position.previousChecksum = flight.checksum
        sealed = flight.records == 0
        status.batches += 1
        status.syncs += 1
        status.records += UInt64(flight.records)
        status.bytesWritten += UInt64(flight.bytes)
        status.lastSyncNanoseconds = flight.nanoseconds
        status.worstSyncNanoseconds = max(status.worstSyncNanoseconds, flight.nanoseconds)
        // Count all records that have left the queue (`taken`) as settled. No record leaves the queue while a batch is
        // in flight, so each of them is now durable or was dropped.
        status.settled = taken
        let hadNoSpace = batchWithoutSpace != nil
        batchWithoutSpace = nil
        if let releasing { release(before: releasing) }
        if hadNoSpace { spaceFound() }
        let notices = collector.drain()
        // Skip the notification for an empty batch (a seal), which no caller waits for. Report any other batch even if
        // it has no notices, because the report shows the log's owner that the disk is working.
        if flight.records > 0 || hadNoSpace { handlers.durable(notices, status) }
        pump()
    }

    func writeSealIfNeeded() {
        guard !sealed, let current else { return }
        builder.begin(seed: current.seed, offset: current.offset)
        write(current)
    }

    private func stopWhenSealed() {
        if !sealed, current != nil {
            writeSealIfNeeded()
            return
        }
        closeCurrent()
    }
}
