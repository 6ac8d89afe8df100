import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// Transfers leadership to other nodes when this node's disk is too slow, and makes the node exit when its disk hangs.
extension Engine {
    /// Checks the progress of the write-ahead log.
    ///
    /// - Parameter wasStopped: whether this process was suspended since the last check.
    func checkDisk(wasStopped: Bool) {
        if wasStopped { disk.restart(at: now) }
        let slowSince = disk.slowSince
        let change = disk.judge(at: now, limit: configuration.diskStallLimit)
        setStalled(disk.waited(until: now) > configuration.diskStallLimit)
        if change == true { output.events.append(.diskSlow(diskReport)) }
        if change == false, let slowSince {
            output.events.append(.diskRecovered(after: now - slowSince, longestWait: disk.longestWait))
        }
        if disk.slowSince != nil { handOverLeaderships() }
        endIfHung()
    }

    private var diskReport: DiskReport {
        DiskReport(
            waited: disk.waited(until: now), limit: configuration.diskStallLimit, writes: disk.recent.writes,
            slowWrites: disk.recent.slow, leaders: servers.count { $0.core.role == .leader && !$0.isCatalogue })
    }

    /// Notifies all members when the disk stalls or recovers. A member does not start elections during a stall, because
    /// it could not make its own vote durable.
    private func setStalled(_ isStalled: Bool) {
        guard isStalled != disk.isStalled else { return }
        disk.isStalled = isStalled
        for server in servers { step(server, .unfitToLead(isStalled)) }
    }

    // MARK: Leadership

    private func handOverLeaderships() {
        for server in servers {
            handOver(server, because: .slowDisk(limit: configuration.diskStallLimit)) { selfSufficient($0, in: server) }
        }
    }

    // MARK: A hung disk

    /// Tells the engine how many writes the preparation of write-ahead log files has completed.
    package func noteLogFileFilling(writes: UInt64) { disk.noteFilling(writes: writes, at: now) }

    /// Makes the node exit if its disk hangs, as if the disk had failed. A write-ahead log that is blocked by its size
    /// limit is not considered hung.
    private func endIfHung() {
        let waited = disk.hung(until: now, waitsForFile: walStatus.waitingForFile)
        guard waited > configuration.diskHangLimit, !disk.hasGivenUp, !waitsForCapacity else { return }
        disk.hasGivenUp = true
        guard output.failure == nil else { return }
        output.failure = StorageError(
            .hung, "disk hung: no write completed for \(waited.inSeconds), though something waits for it")
    }

    /// Whether the node is still running although it should have exited because its disk hangs. The simulator checks
    /// this invariant.
    package var goesOnWithHungDisk: Bool {
        // Require that no periodic check is overdue, because a process that was suspended may not have checked its disk
        // yet.
        disk.hung(until: now, waitsForFile: walStatus.waitingForFile) > configuration.diskHangLimit + .seconds(1)
            && !waitsForCapacity
            && nextHousekeeping > now
    }

    /// Whether `wal-max-total-bytes` prevents the write-ahead log from creating the next file that it needs.
    private var waitsForCapacity: Bool { walStatus.waitingForFile && walStatus.limitReached }
}
