/// Handles a disk that has no space for a batch. Each batch overwrites preallocated blocks, but copy-on-write file
/// systems and thin-provisioned volumes need new space even for an overwrite.
///
/// The log keeps such a batch in memory, and retries writing and syncing the whole batch at the same offset until both
/// succeed in one attempt. No data is lost, for these reasons:
/// - The log has not reported any record of the batch as durable, and it writes no later batch until this batch is
///   durable.
/// - All attempts write the same bytes. After a crash, recovery finds either a torn batch or the complete batch.
/// - After a failed sync, the operating system may treat unwritten pages as written. All such pages belong to this
///   batch, because every earlier batch was durable before this batch was started. The next attempt rewrites all of
///   these pages.
extension WriteAheadLog {
    /// Whether an operation that failed for lack of space can be repeated.
    func canRetry(_ step: Step) -> Bool {
        if case .opening = step { return false }
        return failure == nil && handlers.retry != nil
    }

    /// Handles an operation that failed because the disk is full: reports the condition, frees space if possible, and
    /// schedules a retry.
    func outOfSpace(_ step: Step) {
        batchWithoutSpace = step.flight ?? batchWithoutSpace
        // Report the full disk at every attempt, so that the log's owner can distinguish a full disk from a stalled
        // disk.
        status.diskFull = true
        handlers.durable([], status)
        if stopping { return stopWithoutSpace() }
        // Truncating a prepared file can also fail for lack of space. In that case, retry the truncation after the next
        // attempt to write the batch.
        if case .truncating = step { return scheduleRetry() }
        if !truncatePreparedFile() { scheduleRetry() }
    }

    /// Retries writing the batch for which the disk had no space. Call this method after the delay that was passed to
    /// `Handlers.retry`.
    package func retry() {
        guard failure == nil, step == nil, let batchWithoutSpace, let current else { return }
        write(batchWithoutSpace, to: current)
    }

    /// Schedules the next attempt to write the batch. If the log is stopping, makes one last attempt immediately.
    func scheduleRetry() { if stopping { retry() } else { handlers.retry?(Self.retryNanoseconds) } }

    /// Truncates the last prepared file to free disk space for batches, which may contain votes, deletions and records
    /// that release other files. The file keeps its name and header, so recovery does not consider it missing or
    /// corrupted. The file is prepared again once there is space.
    ///
    /// - Returns: `false` if there is no prepared file, or if a file is being prepared. The new file would follow the
    ///   truncated file in the sequence.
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

    /// Resumes normal operation after a batch that had failed for lack of disk space has become durable.
    func spaceFound() {
        // Cancel any pending truncation of a preallocated log file, which was meant to free disk space. If space is
        // still low, the next attempt to prepare that file truncates it anyway.
        isTruncationDue = false
        requestPreparation(delay: Self.retryNanoseconds)
        // Keep reporting a full disk until the requested file has been prepared, because commands should be accepted
        // only when there is space for a whole file.
        status.diskFull = preparing && needsPreparedFile
    }

    /// Stops the log when the disk is full, and drops all records that have not been written.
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
