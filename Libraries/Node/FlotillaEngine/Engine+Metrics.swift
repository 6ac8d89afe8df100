import FlotillaConsensus
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// The engine's part of a node's overview.
extension Engine {
    /// The metrics of the node's connections, memory and disks.
    package var resourceValues: [NamedValue] {
        [
            NamedValue(.connections, UInt64(links.count)),
            NamedValue(.operatorConnections, UInt64(operatorConnections)),
            NamedValue("plain_connections", UInt64(plainConnections)),
            NamedValue("memory_table_bytes", UInt64(clamping: entryMemory.bytes)),
            NamedValue("answer_bytes", UInt64(answerBudget.usedBytes)),
            NamedValue("answer_max_bytes", UInt64(answerBudget.limitBytes)),
            NamedValue("answer_refusals_total", counters.refusedRequests),
            NamedValue("worst_peer_queued_bytes", UInt64(peers.map(queuedBytes).max() ?? 0)),
            NamedValue("event_loop_delay_nanoseconds", eventLoopLoad.worstDelay.wholeNanoseconds),
            NamedValue(.outOfRoom, isFull ? 1 : 0),
            NamedValue(.diskStalled, disk.isStalled && disk.waited(until: now) >= Self.longStall ? 1 : 0),
            NamedValue(.dataDiskFull, isDataDiskFull ? 1 : 0),
            NamedValue("frames_received_total", counters.framesReceived),
            NamedValue("unknown_frames_total", counters.unknownFrames),
            NamedValue("broken_frames_total", counters.brokenFrames),
            NamedValue("refused_connections_total", counters.refusedConnections),
            NamedValue("forbidden_requests_total", forbidden.count),
            NamedValue("unknown_server_messages_total", counters.unknownServerMessages),
            NamedValue("servers_recovered", counters.serversRecovered),
            NamedValue("clock_jumps_total", counters.clockJumps),
            NamedValue("segment_max_entries", UInt64(clamping: configuration.segmentMaxEntries)),
            NamedValue("segment_max_bytes", UInt64(clamping: configuration.segmentMaxBytes)),
        ] + capacityValues
    }

    package var walValues: [NamedValue] { walStatus.values }
    package var histograms: [NamedHistogram] { [commitLatency, disk.syncLatency] }

    /// How long a write must wait before the disk is reported as stalled. Clients outlast a shorter stall by default.
    private static let longStall = Duration.seconds(5)

    /// The number of active connections whose other end is not authenticated by a certificate.
    private var plainConnections: Int {
        links.all.count { link in
            if case .refused = link.role { return false }
            return link.speaker == .anybody && !link.isUnidentified
        }
    }

    /// Returns the metrics that show that clients' commands are rejected or wait long. They are absent otherwise.
    package func failedWrites(of server: HostedServer) -> [NamedValue] {
        guard server.core.role == .leader else { return [] }
        let wait = server.commitLatencyTimer.oldest.map { now - $0 } ?? .zero
        return [
            capacity.refusals.bytes(for: server.uid).map { NamedValue(.refusedGrowthBytes, UInt64($0)) },
            wait >= .seconds(1) ? NamedValue(.oldestCommandNanoseconds, wait.wholeNanoseconds) : nil,
        ].compactMap { $0 }
    }

    package func slowCall(of server: HostedServer) -> [NamedValue] {
        gate.slowCall(of: server.uid).map { [NamedValue(.slowCallNanoseconds, $0.duration.wholeNanoseconds)] }
            ?? []
    }

    /// Returns how long the clients of a leader may keep their locks after its cluster is deleted.
    package func longestLease(of server: HostedServer) -> [NamedValue] {
        guard server.core.role == .leader, server.creation.machine == "locks" else { return [] }
        let leases = server.machine.sessions.ids.map { lease(of: $0, in: server) }
        return leases.max().map { [NamedValue("longest_lease_nanoseconds", $0.wholeNanoseconds)] } ?? []
    }

    package func slowness(of server: HostedServer) -> [NamedValue] {
        [
            server.pace.slowAverage(at: now).map { NamedValue("slow_machine_nanoseconds", $0) },
            eventLoopLoad.permille[server.uid].map { NamedValue("event_loop_permille", $0) },
        ].compactMap { $0 }
    }
}

/// Counters for the metrics of the whole node.
package struct NodeCounters {
    var framesReceived: UInt64 = 0
    /// The number of received frames whose type is unknown to this release or is not permitted for the sender.
    var unknownFrames: UInt64 = 0
    var refusedConnections: UInt64 = 0
    /// The number of requests that were rejected because the `AnswerBudget` was used up.
    var refusedRequests: UInt64 = 0
    /// The number of frames that violated the protocol and caused their connection to be closed.
    var brokenFrames: UInt64 = 0
    /// The number of Raft messages that were addressed to members that this node does not host.
    var unknownServerMessages: UInt64 = 0
    package internal(set) var serversRecovered: UInt64 = 0
    var clockJumps: UInt64 = 0
}

extension WALStatus {
    fileprivate var values: [NamedValue] {
        [
            NamedValue("wal_files", UInt64(files)),
            NamedValue("wal_live_bytes", liveBytes),
            NamedValue("wal_queued_bytes", UInt64(clamping: queuedBytes)),
            NamedValue("wal_batches_total", batches),
            NamedValue("wal_records_total", records),
            NamedValue("wal_written_bytes_total", bytesWritten),
            NamedValue("wal_syncs_total", syncs),
            NamedValue("wal_last_sync_nanoseconds", lastSyncNanoseconds),
            NamedValue("wal_worst_sync_nanoseconds", worstSyncNanoseconds),
            NamedValue("wal_waiting_for_file", waitingForFile ? 1 : 0),
            NamedValue(.walDiskFull, diskFull ? 1 : 0),
            NamedValue("wal_limit_reached", limitReached ? 1 : 0),
        ]
    }
}
