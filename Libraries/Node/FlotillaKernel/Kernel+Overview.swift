import FlotillaConsensus
import FlotillaFleet
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Builds the response to `ClientRequest.overview`, which contains the metrics and state of this node, its peers and
/// its members.
extension Kernel {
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
                        NamedValue("queued_bytes", UInt64(engine.queuedBytes(for: peer))),
                        NamedValue(.recentRestarts, UInt64(peer.restarts.count(at: now))),
                    ])
            },
            servers: rest.prefix(count).map { $0.show() }, histograms: engine.histograms,
            more: rest.count > count,
            dataDirectory: configuration.dataDirectory, zone: configuration.zone, release: .current)
        result.freeCapacity = engine.freeCapacity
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
                state: MemberStatus.lost.rawValue, leader: nil,
                note: server.corruption?.description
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
            NamedValue(.lostServers, UInt64(servers.lost.count { !$0.isCatalogue })),
            NamedValue("failing_snapshots", UInt64(servers.count { $0.snapshotRetry.fault != nil })),
            NamedValue("deletions", UInt64(deletions.count)),
            NamedValue("duplicate_names", UInt64(duplicateNameCount)),
            NamedValue("format_level", UInt64(ownRow.level.rawValue)),
            NamedValue("auto_heal", configuration.healsAutomatically ? 1 : 0),
            NamedValue("configured_peers", UInt64(configuredPeers.count)),
            NamedValue(.candidateDisk, isCandidate(identity.id) ? 1 : 0),
            NamedValue(.drained, drainedUntil == nil ? 0 : 1),
            NamedValue("leads_as_last_resort", configuration.leadsAsLastResort ? 1 : 0),
        ] + engine.resourceValues + catalogueValues + hostValues + engine.walValues
    }

    private func overview(of server: HostedServer, _ detail: OverviewDetail?) -> NodeOverview.Server {
        var shown = NodeOverview.Server(
            id: server.creation.id, uid: server.uid, cluster: server.creation.clusterName,
            machine: server.creation.machine, state: status(of: server).rawValue,
            leader: engine.knownLeader(of: server),
            note: note(on: server),
            values: positions(of: server) + engine.failedWrites(of: server) + engine.slowCall(of: server),
            vote: server.core.vote.flatMap { server.name(of: $0) })
        // A joining member may briefly have an empty configuration.
        let members = server.core.configuration.members.isEmpty ? server.creation.initial : server.core.configuration
        shown.membership = ReportedMembership(
            cluster: server.creation.clusterID, seats: members.seatList { $0 == server.uid || server.core.isUp($0) },
            appliesEntries: !server.cannotServe, isEnding: server.core.committedEnd != nil)
        let machineValues = server.machineValues(wallClock: engine.wallClock)
        if detail == .health {
            shown.values.append(NamedValue(.differencesTotal, server.counters.differences))
            shown.reduceToHealth(adding: machineValues)
        } else {
            shown.values +=
                server.counters.values + engine.slowness(of: server) + engine.longestLease(of: server) + machineValues
        }
        return shown
    }

    /// Returns a description of the problems of `server` and the known problems of its cluster, or an empty string if
    /// there are none.
    private func note(on server: HostedServer) -> String {
        if let trouble = server.failure?.description ?? engine.knownDifference(of: server)?.description
            ?? server.distrust?.reason
        {
            return trouble
        }
        if server.isHidden || server.isFrozen {
            let fields = server.fleet.staging?.attempt == nil ? server.machine.lostFields?.descriptions ?? [] : []
            return fields.isEmpty ? stateOfRestore(server) : "has unknown fields: \(fields.joined(separator: ", "))"
        }
        let members =
            shortage(of: server).map { "short: \($0)" }
            ?? obstacleToHealing(of: server).map { NodeOverview.Server.blockedPrefix + $0 }
        let snapshots = server.snapshotRetry.fault.map { "snapshots are failing: \($0)" }
        let slowCall = engine.gate.slowCall(of: server.uid).map { "slow call: \($0.kind)" }
        return [members, snapshots, slowCall].compactMap { $0 }.joined(separator: "; ")
    }

    private func status(of server: HostedServer) -> MemberStatus {
        if server.isStopped { return .stopped }
        if server.isHidden || server.isFrozen { return server.isFrozen ? .frozen : .staged }
        if server.failure != nil { return .halted }
        switch server.core.role {
        case .leader: return .leader
        case .candidate: return .candidate
        case .preCandidate: return .preCandidate
        case .follower: break
        }
        if server.core.isRemoved { return .removed }
        return switch server.core.configuration.member(server.uid)?.role {
        case .voter: .follower
        case .promotable: .promotable
        // Report a member that is not in any configuration yet as a non-voter, because the member cannot vote.
        case .nonVoter, nil: .nonVoter
        }
    }

    private func positions(of server: HostedServer) -> [NamedValue] {
        [
            NamedValue(.term, server.core.term.rawValue),
            NamedValue("last_index", server.core.lastIndex.rawValue),
            NamedValue(.durableIndex, server.core.durableIndex.rawValue),
            NamedValue(.commitIndex, server.core.commitIndex.rawValue),
            NamedValue(.appliedIndex, server.applied.rawValue),
            NamedValue("memory_table_bytes", UInt64(clamping: server.table.byteCount)),
            NamedValue("machine_version", UInt64(server.machineVersion.rawValue)),
            NamedValue("members", UInt64(server.core.configuration.members.count)),
            NamedValue("voters", UInt64(server.core.configuration.voters.count)),
            NamedValue(.intendedVoters, UInt64(server.core.configuration.intendedVoters)),
            NamedValue("wanted_voters", UInt64(server.core.configuration.wantedVoters)),
            NamedValue("managed", server.core.configuration.isManaged ? 1 : 0),
            NamedValue(.short, isShort(server) ? 1 : 0),
            NamedValue("open_moves", server.hasOpenMove ? 1 : 0),
            NamedValue("format_level", UInt64(server.core.configuration.formatLevel.rawValue)),
            NamedValue(.membersDiffer, engine.knownDifference(of: server) == nil && server.distrust == nil ? 0 : 1),
            NamedValue("last_term", server.core.logTerms.lastTerm.rawValue),
            NamedValue("first_index", server.core.logTerms.baseIndex.next.rawValue),
            NamedValue("snapshot_index", server.log.floor?.index.rawValue ?? 0),
            NamedValue("snapshot_bytes", server.log.floor?.bytes ?? 0),
            NamedValue(.snapshotFailing, server.snapshotRetry.fault == nil ? 0 : 1),
            NamedValue("live_indexes", UInt64(server.log.floor?.liveCount ?? 0)),
            NamedValue("checkpoint_index", server.log.snapshots.checkpoints.last?.index.rawValue ?? 0),
            NamedValue("segments", UInt64(server.log.segments.segments.count)),
            NamedValue("segment_bytes", server.log.segments.segments.reduce(0) { $0 + $1.fileBytes }),
            NamedValue(.liveBytes, UInt64(server.liveBytes)),
            NamedValue(.stateBytes, UInt64(engine.stateBytes(of: server))),
            NamedValue("waiting_queries", UInt64(server.reads.count)),
            NamedValue("commit_latency_nanoseconds", server.commitLatencyTimer.latest),
        ]
    }
}
