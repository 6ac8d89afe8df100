import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// The room of this node, as the owner measures it and as operators see it.
extension Kernel {
    /// Tells the kernel what the system reports. Without that, it takes its disk to have room until a write fails.
    package func measured(_ measurement: SystemReading) {
        room.backlog.setLimit(freeBytes: measurement.disk?.freeBytes, fileBytes: configuration.logFileBytes)
        room.capacity.note(measurement, largestSnapshot: room.states.largestSnapshot, applied: appliedBytes)
    }

    /// Called with the periodic checks.
    func updateRoom() {
        updateReservations()
        updateOwnRoom()
        let unapplied =
            room.gate.mayBeExceeded(byEntries: entryMemory.bytes) ? servers.reduce(0) { $0 + $1.unappliedGrowth } : 0
        room.gate.beginPeriod(unapplied: unapplied, data: room.states.dataBytes, at: now)
        room.gate.note(room.capacity.room)
        for peer in peers where peer.isUp { room.gate.note(peer.room) }
    }

    func updateOwnRoom() {
        let wasTight = room.capacity.isDiskTight
        if wasTight, isRewritingLargeState { room.capacity.expectDiskSpace() }
        if room.capacity.isShortOfMemory, isWritingLargeSnapshot { room.capacity.expectMemory() }
        room.capacity.update(
            room.states, restoring: restoringBytes, awaited: room.halted.leastBytes, applied: appliedBytes, at: now)
        guard room.capacity.isDiskTight, !wasTight else { return }
        discarded.tidy(by: now)
        for server in servers where logs.resumeReclaiming(of: server) { sweep.markActive(server.slot) }
    }

    private var restoringBytes: Int { room.restores?.claimedBytes ?? 0 }

    func isLargeOnDisk(_ server: HostedServer) -> Bool { server.liveBytes > room.capacity.room.disk?.smallBytes ?? 0 }

    var isRewritingLargeState: Bool {
        jobs.values.contains { $0.work.logJob?.rewritesData == true && servers[$0.server].map(isLargeOnDisk) == true }
    }

    /// The state of a deleted server may have been large.
    private var isWritingLargeSnapshot: Bool {
        jobs.values.contains { job in
            guard job.work.logJob?.writesSnapshot == true else { return false }
            return servers[job.server].map { room.states.peak(of: $0.slot) > room.capacity.plan?.smallState ?? 0 }
                ?? true
        }
    }

    /// The memory that the kernel knows to be in use.
    package var countedBytes: Int { room.states.bytes + entryMemory.bytes + answerRoom.usedBytes }

    /// Why the large clusters on this node can't grow; `nil` if they can.
    package var lackOfRoom: String? {
        room.capacity.lacksMemory ? Self.noMemory : room.capacity.lacksDisk ? Self.noDisk : nil
    }

    static let noMemory = "memory-max-bytes leaves no memory for more data"
    static let noDisk = "the data disk is nearly full"

    var roomValues: [NamedValue] {
        [
            NamedValue("state_bytes", UInt64(room.states.bytes + restoringBytes)),
            NamedValue("history_bytes", UInt64(room.states.historyBytes)),
            NamedValue("state_max_bytes", UInt64(room.capacity.plan?.states ?? 0)),
            NamedValue("memory_table_max_bytes", UInt64(clamping: configuration.memoryTableBytes)),
            NamedValue("disk_reserve_bytes", UInt64(room.capacity.diskReserve)),
            NamedValue("growth_refused", lackOfRoom == nil ? 0 : 1),
        ]
    }
}

extension HostedServer {
    /// About how much a leader's entries add to its state once they are applied.
    fileprivate var unappliedGrowth: Int {
        guard core.role == .leader, failure == nil, table.contains(applied.next) else { return 0 }
        return table.regions(from: applied.next, through: table.lastIndex).reduce(0) {
            $0 + $1.bytes.readableBytes + 256 * $1.count
        }
    }
}
