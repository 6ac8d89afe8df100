/// What the log does when the disk has no space for a batch. Each batch overwrites preallocated blocks, but
/// copy-on-write file systems and thin-provisioned volumes need new space even for that.
///
/// The log keeps such a batch in memory. It writes the whole batch again at the same place and syncs it, until both
/// succeed in one attempt. This loses nothing:
/// - The log has not reported any record of the batch as durable, and it writes nothing behind the batch before it is.
/// - All attempts write the same bytes. After a crash, recovery finds a torn batch or a whole one.
/// - After a failed sync, some pages may look written and not be. They all belong to this batch, because each batch
///   before it was durable before this one began. The next attempt writes them all.
extension WriteAheadLog {
    /// Whether an operation that failed for lack of space can be repeated.
    func canRetry(_ step: Step) -> Bool {
        if case .opening = step { return false }
        return failure == nil && handlers.retry != nil
    }

    /// The disk had no space for an operation.
    func outOfSpace(_ step: Step) {
        batchWithoutSpace = step.flight ?? batchWithoutSpace
        // Reported at every attempt. If the reports stop, the disk may have stalled.
        status.diskFull = true
        handlers.durable([], status)
        if stopping { return stopWithoutSpace() }
        // Truncating a file can need space too. Then it is tried again after the next attempt to write the batch.
        if case .truncating = step { return scheduleRetry() }
        if !truncatePreparedFile() { scheduleRetry() }
    }

    /// Writes the batch again that the disk had no space for. To be called after the delay that was passed to
    /// `Handlers.retry`.
    public func retry() {
        guard failure == nil, step == nil, let batchWithoutSpace, let current else { return }
        write(batchWithoutSpace, to: current)
    }

    /// Schedules the next attempt. A log that is stopping makes one last attempt, at once.
    func scheduleRetry() { if stopping { retry() } else { handlers.retry?(Self.retryNanoseconds) } }

    /// Truncates the last prepared file to free space for batches. These may hold votes, deletions and records that
    /// release other files. The file keeps its name and header, so recovery neither misses it nor takes it for damaged.
    /// It is prepared again once there is space.
    ///
    /// - Returns: `false` if there is no prepared file, or if one is being prepared: that one would come behind the
    ///   truncated file.
    private func truncatePreparedFile() -> Bool {
        guard !preparing else { return false }
        if !isTruncationDue {
            guard let last = position.prepared.popLast() else { return false }
            position.nextSequence = last.sequence
            position.lengths[last.sequence] = nil
            status.countFiles(at: position)
            isTruncationDue = true
        }
        submit(.open(path: path(position.nextSequence), [.write, .headOnly]), .truncating)
        return true
    }

    /// The batch that the disk had no space for is durable.
    func spaceFound() {
        // If the file was not truncated yet, preparing it again does that if space is still short.
        isTruncationDue = false
        requestPreparation(delay: Self.retryNanoseconds)
        // There is enough space for commands only when a whole file can be prepared. The preparation will show.
        status.diskFull = preparing && needsPreparedFile
    }

    /// Drops all records that are not written.
    private func stopWithoutSpace() {
        batchWithoutSpace = nil
        queue.removeAll()
        checkpoint.removeAll()
        status.queuedBytes = 0
        closeCurrent()
    }
}

extension WriteAheadLog.Step {
    /// The batch that the operation belongs to.
    fileprivate var flight: WriteAheadLog.BatchInFlight? {
        switch self {
        case .writing(let flight), .syncing(let flight): flight
        case .opening, .truncating: nil
        }
    }
}
