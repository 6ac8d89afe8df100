import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Builds the response to `ClientRequest.overview`, which contains the metrics and state of this node, its peers and
/// its members.
extension Kernel {
    /// How long a write must wait before the disk is reported as stalled. Clients outlast a shorter stall by default.
    private static let longStall = Duration.seconds(5)

    /// Returns the overview of this node, with one page of its members sorted by name.
    ///
    /// - Parameters:
    ///   - last: The last member of the previous page, or `nil` for the first page.
    ///   - limit: The maximum number of members in the page, or 0 for no limit.
    ///   - detail: The facts that the client has asked for, or `nil` for all facts in the plain encoding.
    package func overview(after last: ServerID? = nil, limit: UInt32 = 0, detail: OverviewDetail? = nil) -> NodeOverview
    {
        func isWanted(_ id: ServerID) -> Bool { last.map { id > $0 } ?? true }
        var rest: [(id: ServerID, show: () -> NodeOverview.Server)] = []
        for server in servers
        where !server.isCatalogue && isWanted(server.creation.id) && !server.isHidden && !server.isFrozen {
            rest.append((server.creation.id, { self.overview(of: server, detail) }))
        }
        for server in servers.lost where !server.isCatalogue {
            guard let shown = overview(ofLost: server), isWanted(shown.id) else { continue }
            rest.append((shown.id, { shown }))
        }
        rest.sort { $0.id < $1.id }
        var count = limit == 0 ? rest.count : min(Int(limit), rest.count)
        // Keep members with the same name in one page. The next page starts after that name, and would skip the
        // remaining members.
        while count > 0, count < rest.count, rest[count].id == rest[count - 1].id { count += 1 }
        let empty = findEmptyNodes()
        var result = NodeOverview(
            node: identity, values: nodeValues,
            peers: peers.map { peer in
                let missing = empty.filter { $0.new === peer }.reduce(0) { $0 + $1.missingMembers }
                return NodeOverview.Peer(
                    name: peer.name, address: peer.addressForClients, isUp: peer.isUp,
                    values: peer.counters.values + [
                        NamedValue("missing_members", UInt64(missing)),
                        NamedValue("queued_bytes", UInt64(queuedBytes(for: peer))),
                        NamedValue("recent_restarts", UInt64(peer.restarts.count(at: now))),
                    ])
            },
            servers: rest.prefix(count).map { $0.show() }, histograms: [commitLatency, disk.syncLatency],
            more: rest.count > count,
            dataDirectory: configuration.dataDirectory, zone: configuration.zone, release: .current)
        result.freeCapacity = capacity.estimator.free
        result.detail = detail
        if last == nil {
            result.restores = restoredServers.filter { $0.isHidden || $0.isFrozen }.map { overview(of: $0, detail) }
        }
        return result
    }

    /// Returns the overview of a `lost` member, or `nil` if the member's creation record is unreadable. Such a member
    /// appears only in the `lost_servers` count.
    private func overview(ofLost server: LostServer) -> NodeOverview.Server? {
        server.creation.map { creation in
            var shown = NodeOverview.Server(
                id: creation.id, uid: server.uid, cluster: creation.clusterName, machine: creation.machine,
                state: "lost", leader: nil,
                note: server.damage?.description
                    ?? "it was given up: its files were damaged, or another member has gone on alone",
                values: [])
            shown.membership = ReportedMembership(
                cluster: creation.clusterID, seats: creation.initial.seatList(), appliesEntries: false)
            return shown
        }
    }

    private var nodeValues: [NamedValue] {
        [
            NamedValue("servers", UInt64(servers.runningCount)),
            NamedValue("stopped_servers", UInt64(servers.stopped.count)),
            NamedValue("lost_servers", UInt64(servers.lost.count { !$0.isCatalogue })),
            NamedValue("failing_snapshots", UInt64(servers.count { $0.snapshotRetry.fault != nil })),
            NamedValue("deletions", UInt64(deletions.count)),
            NamedValue("duplicate_names", UInt64(duplicateNames)),
            NamedValue("format_level", UInt64(ownRow.level.rawValue)),
            NamedValue("auto_heal", configuration.healsAutomatically ? 1 : 0),
            NamedValue("configured_peers", UInt64(configuredPeers.count)),
            NamedValue("candidate_disk", isCandidate(identity.id) ? 1 : 0),
            NamedValue("drained", drainedUntil == nil ? 0 : 1),
            NamedValue("leads_as_last_resort", configuration.leadsAsLastResort ? 1 : 0),
            NamedValue("connections", UInt64(links.count)),
            NamedValue("operator_connections", UInt64(operatorConnections)),
            NamedValue("plain_connections", UInt64(plainConnections)),
            NamedValue("memory_table_bytes", UInt64(clamping: entryMemory.bytes)),
            NamedValue("answer_bytes", UInt64(answerBudget.usedBytes)),
            NamedValue("answer_max_bytes", UInt64(answerBudget.limitBytes)),
            NamedValue("answer_refusals_total", counters.refusedRequests),
            NamedValue("worst_peer_queued_bytes", UInt64(peers.map(queuedBytes).max() ?? 0)),
            NamedValue("event_loop_delay_nanoseconds", eventLoopLoad.worstDelay.wholeNanoseconds),
            NamedValue("out_of_room", isFull ? 1 : 0),
            NamedValue("disk_stalled", disk.isStalled && disk.waited(until: now) >= Self.longStall ? 1 : 0),
            NamedValue("data_disk_full", isDataDiskFull ? 1 : 0),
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
        ] + capacityValues + catalogueValues + hostValues + walStatus.values
    }

    /// The number of active connections whose other end is not authenticated by a certificate.
    private var plainConnections: Int {
        links.all.count { link in
            if case .refused = link.role { return false }
            return link.speaker == .anybody && !link.isUnidentified
        }
    }

    private func overview(of server: HostedServer, _ detail: OverviewDetail?) -> NodeOverview.Server {
        var shown = NodeOverview.Server(
            id: server.creation.id, uid: server.uid, cluster: server.creation.clusterName,
            machine: server.creation.machine, state: state(of: server), leader: knownLeader(of: server),
            note: note(on: server), values: positions(of: server) + failedWrites(of: server) + slowCall(of: server),
            vote: server.core.vote.flatMap { server.name(of: $0) })
        // A joining member may briefly have an empty configuration.
        let members = server.core.configuration.members.isEmpty ? server.creation.initial : server.core.configuration
        shown.membership = ReportedMembership(
            cluster: server.creation.clusterID, seats: members.seatList { $0 == server.uid || server.core.isUp($0) },
            appliesEntries: !server.cannotServe, isEnding: server.core.committedEnd != nil)
        let machineValues = server.machineValues(wallClock: wallClock)
        if detail == .health {
            shown.values.append(NamedValue("differences_total", server.counters.differences))
            shown.reduceToHealth(adding: machineValues)
        } else {
            shown.values += server.counters.values + slowness(of: server) + longestLease(of: server) + machineValues
        }
        return shown
    }

    /// Returns the metrics that show that clients' commands are rejected or wait long. They are absent otherwise.
    private func failedWrites(of server: HostedServer) -> [NamedValue] {
        guard server.core.role == .leader else { return [] }
        let wait = server.commitLatencyTimer.oldest.map { now - $0 } ?? .zero
        return [
            capacity.refusals.bytes(for: server.uid).map { NamedValue("refused_growth_bytes", UInt64($0)) },
            wait >= .seconds(1) ? NamedValue("oldest_command_nanoseconds", wait.wholeNanoseconds) : nil,
        ].compactMap { $0 }
    }

    private func slowCall(of server: HostedServer) -> [NamedValue] {
        gate.slowCall(of: server.uid).map { [NamedValue("slow_call_nanoseconds", $0.duration.wholeNanoseconds)] }
            ?? []
    }

    /// Returns how long the clients of a leader may keep their locks after its cluster is deleted.
    private func longestLease(of server: HostedServer) -> [NamedValue] {
        guard server.core.role == .leader, server.creation.machine == "locks" else { return [] }
        let leases = server.machine.sessions.ids.map { lease(of: $0, in: server) }
        return leases.max().map { [NamedValue("longest_lease_nanoseconds", $0.wholeNanoseconds)] } ?? []
    }

    private func slowness(of server: HostedServer) -> [NamedValue] {
        [
            server.pace.slowAverage(at: now).map { NamedValue("slow_machine_nanoseconds", $0) },
            eventLoopLoad.permille[server.uid].map { NamedValue("event_loop_permille", $0) },
        ].compactMap { $0 }
    }

    /// Returns a description of the problems of `server` and the known problems of its cluster, or an empty string if
    /// there are none.
    private func note(on server: HostedServer) -> String {
        if let trouble = server.failure?.description ?? knownDifference(of: server)?.description
            ?? server.distrust?.reason
        {
            return trouble
        }
        if server.isHidden || server.isFrozen {
            let fields = server.staging?.attempt == nil ? server.machine.lostFields?.descriptions ?? [] : []
            return fields.isEmpty ? stateOfRestore(server) : "has unknown fields: \(fields.joined(separator: ", "))"
        }
        let members =
            shortage(of: server).map { "short: \($0)" } ?? obstacleToHealing(of: server).map { "blocked: \($0)" }
        let snapshots = server.snapshotRetry.fault.map { "snapshots are failing: \($0)" }
        let slowCall = gate.slowCall(of: server.uid).map { "slow call: \($0.kind)" }
        return [members, snapshots, slowCall].compactMap { $0 }.joined(separator: "; ")
    }

    private func state(of server: HostedServer) -> String {
        if server.isStopped { return "stopped" }
        if server.isHidden || server.isFrozen { return server.isFrozen ? "frozen" : "staged" }
        if server.failure != nil { return "halted" }
        guard server.core.role == .follower else { return "\(server.core.role)" }
        if server.core.isRemoved { return "removed" }
        return switch server.core.configuration.member(server.uid)?.role {
        case .voter: "follower"
        case .promotable: "promotable"
        // Report a member that is not in any configuration yet as a non-voter, because the member cannot vote.
        case .nonVoter, nil: "nonVoter"
        }
    }

    private func positions(of server: HostedServer) -> [NamedValue] {
        [
            NamedValue("term", server.core.term.rawValue),
            NamedValue("last_index", server.core.lastIndex.rawValue),
            NamedValue("durable_index", server.core.durableIndex.rawValue),
            NamedValue("commit_index", server.core.commitIndex.rawValue),
            NamedValue("applied_index", server.applied.rawValue),
            NamedValue("memory_table_bytes", UInt64(clamping: server.table.byteCount)),
            NamedValue("machine_version", UInt64(server.machineVersion.rawValue)),
            NamedValue("members", UInt64(server.core.configuration.members.count)),
            NamedValue("voters", UInt64(server.core.configuration.voters.count)),
            NamedValue("intended_voters", UInt64(server.core.configuration.intendedVoters)),
            NamedValue("wanted_voters", UInt64(server.core.configuration.wantedVoters)),
            NamedValue("managed", server.core.configuration.isManaged ? 1 : 0),
            NamedValue("short", isShort(server) ? 1 : 0),
            NamedValue("open_moves", server.hasOpenMove ? 1 : 0),
            NamedValue("format_level", UInt64(server.core.configuration.formatLevel.rawValue)),
            NamedValue("members_differ", knownDifference(of: server) == nil && server.distrust == nil ? 0 : 1),
            NamedValue("last_term", server.core.logTerms.lastTerm.rawValue),
            NamedValue("first_index", server.core.logTerms.baseIndex.next.rawValue),
            NamedValue("snapshot_index", server.log.floor?.index.rawValue ?? 0),
            NamedValue("snapshot_bytes", server.log.floor?.bytes ?? 0),
            NamedValue("snapshot_failing", server.snapshotRetry.fault == nil ? 0 : 1),
            NamedValue("live_indexes", UInt64(server.log.floor?.liveCount ?? 0)),
            NamedValue("checkpoint_index", server.log.snapshots.checkpoints.last?.index.rawValue ?? 0),
            NamedValue("segments", UInt64(server.log.segments.segments.count)),
            NamedValue("segment_bytes", server.log.segments.segments.reduce(0) { $0 + $1.fileBytes }),
            NamedValue("live_bytes", UInt64(server.liveBytes)),
            NamedValue("state_bytes", UInt64(stateBytes(of: server))),
            NamedValue("waiting_queries", UInt64(server.reads.count)),
            NamedValue("commit_latency_nanoseconds", server.commitLatencyTimer.latest),
        ]
    }
}

/// Counters for the metrics of the whole node.
struct NodeCounters {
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
    var serversRecovered: UInt64 = 0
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
            NamedValue("wal_disk_full", diskFull ? 1 : 0),
            NamedValue("wal_limit_reached", limitReached ? 1 : 0),
        ]
    }
}
