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
            // The record does not fit. If it does not even fit behind the checkpoint of a fresh file, it needs a longer
            // file.
            if current.isUsed || current.header.length < leastFileBytes { openNext() } else { failForSize() }
        } else {
            settleDroppedRecords()
            if stopping { stopWhenSealed() }
        }
    }

    /// Reports records that were dropped from the queue as settled when no batch will do so, so that nobody waits for
    /// them.
    private func settleDroppedRecords() {
        guard taken > status.settled else { return }
        status.settled = taken
        handlers.durable([], status)
    }

    /// How many bytes are left for a batch with records. The last block of a file is reserved for a seal.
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

    /// Adds entries to the batch, or drops them if their server is gone.
    ///
    /// - Returns: `false` if they don't fit.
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

    /// The same for any other record.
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

    /// How long the batch may become with the next record. Only its first record may exceed `batchLimit`.
    private func limit(_ space: Int) -> Int { builder.isEmpty ? space : min(space, settings.batchLimit) }

    /// Whether to write a record. The log drops records of deleted and lost servers. A record of a server that was
    /// never created is a bug of the caller: it would make the file unreadable.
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

    /// Writes the batch in the builder.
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

    /// A batch is durable. The log reports that before it starts the next batch, which may take long.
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
        // No record leaves the queue while a batch is in flight.
        status.settled = taken
        let hadNoSpace = batchWithoutSpace != nil
        batchWithoutSpace = nil
        if let releasing { release(before: releasing) }
        if hadNoSpace { spaceFound() }
        let notices = collector.drain()
        // Nobody waits for a seal. Any other batch also shows the owner that the disk works.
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
