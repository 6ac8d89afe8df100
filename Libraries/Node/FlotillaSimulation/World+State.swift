import FlotillaConsensus
import FlotillaKernel
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Checks and descriptions of the state of the whole fleet.
extension World {
    /// Whether every node is serving requests, except nodes that legitimately refuse to start on a corrupted disk.
    var allNodesServe: Bool { computers.allSatisfy { $0.serving != nil || $0.isRefusing } }

    /// Returns the running members of the cluster with this number, each with its host number.
    package func servers(of cluster: Int) -> [(host: Int, server: HostedServer)] {
        servers(ofClusterNamed: clusterNames[cluster])
    }

    /// Returns the running members of the cluster with this name, each with its host number.
    func servers(ofClusterNamed name: String) -> [(host: Int, server: HostedServer)] {
        computers.flatMap { computer in
            (computer.serving?.kernel?.hostedServers ?? [])
                .filter { $0.creation.clusterName.description == name && !$0.isStopped }
                .map { (computer.number, $0) }
        }
    }

    /// Returns the cluster's leader with the highest term.
    package func leader(of cluster: Int) -> (host: Int, server: HostedServer)? {
        leader(ofClusterNamed: clusterNames[cluster])
    }

    /// Returns the leader with the highest term in the cluster of this name.
    func leader(ofClusterNamed name: String) -> (host: Int, server: HostedServer)? {
        servers(ofClusterNamed: name).filter { $0.server.core.role == .leader }.max {
            $0.server.core.term < $1.server.core.term
        }
    }

    /// Returns the ID of the cluster with this number, or `nil` if none of its members is running.
    func clusterID(of cluster: Int) -> ClusterID? {
        servers(of: cluster).first?.server.creation.clusterID
    }

    /// Returns the running members that are in the leader's configuration.
    private func members(of leader: HostedServer, in cluster: Int) -> [HostedServer] {
        servers(of: cluster).map(\.server).filter { leader.core.configuration.member($0.uid) != nil }
    }

    /// Whether each cluster has a leader that accepts commands and that all members follow.
    var allClustersServe: Bool { plan.options.clusters.indices.allSatisfy { serves($0) } }

    /// Returns whether a cluster has a leader that accepts commands and that all members follow.
    ///
    /// - Parameter absent: The number of a node whose member is ignored, both as a leader and as a follower.
    func serves(_ cluster: Int, without absent: Int? = nil) -> Bool {
        let servers = servers(of: cluster).filter { $0.host != absent }.map(\.server)
        let leaders = servers.filter { $0.core.role == .leader }
        guard let leader = leaders.max(by: { $0.core.term < $1.core.term }), leader.core.readyToServe,
            leader.core.transferTarget == nil, leader.core.committedConfiguration.member(leader.uid) != nil
        else { return false }
        let isFollowed = servers.allSatisfy {
            $0.core.leader == leader.uid || leader.core.configuration.member($0.uid) == nil
        }
        return isFollowed && hasAllServers(leader.core.configuration, of: servers, without: absent)
    }

    /// Whether all running members of each cluster have applied the whole of their leader's log.
    var areEqual: Bool {
        plan.options.clusters.indices.allSatisfy { cluster in
            guard let leader = leader(of: cluster)?.server else { return false }
            return members(of: leader, in: cluster).allSatisfy {
                $0.applied == leader.core.lastIndex && $0.core.lastIndex == leader.core.lastIndex
            }
        }
    }

    /// Returns whether each member in the configuration is running, ignoring members whose node is down or has lost the
    /// member's disk.
    private func hasAllServers(
        _ configuration: ClusterConfiguration, of servers: [HostedServer], without absent: Int?
    ) -> Bool {
        configuration.members.allSatisfy { member in
            let host = computers.first { $0.name == member.id.node }
            guard let host, host.number != absent, host.serving != nil, host.hosts(member.nodeID) else { return true }
            // Ignore non-voters while a node is absent. A leftover member can keep a non-voter from starting on its
            // node, and only the absent node may know that the leftover member was removed.
            if absent != nil, !member.isVoter { return true }
            return servers.contains { $0.uid == member.uid }
        }
    }

    /// Whether no leader's state machine is waiting for an event: all of its timers have fired, all commands that it
    /// submitted are applied, and it knows the current state of each session and node that it monitors.
    var machinesWaitForNothing: Bool {
        plan.options.clusters.indices.allSatisfy { cluster in
            leader(of: cluster).map { waitsForNothing($0.server.inspectedMachine) } ?? false
        }
    }

    /// Returns whether a state machine has no pending timers or self-submitted commands, and knows the current state of
    /// each session and node that it monitors.
    func waitsForNothing(_ machine: HostedMachine) -> Bool {
        machine.overview.allSatisfy { value in
            switch value.name {
            case AppendList.waitingName: value.value == 0
            case AppendList.sessionName: machine.sessions.contains(value.value)
            case AppendList.nodeUpName: isServing(value.value)
            case AppendList.nodeDownName: !isServing(value.value)
            default: true
            }
        }
    }

    private func isServing(_ node: UInt64) -> Bool {
        computers.contains { UInt64($0.number) + 1 == node && $0.serving != nil }
    }

    /// Runs every query that clients use on each member's state machine, and checks that the results are equal.
    func compareMachines() {
        for (cluster, options) in plan.options.clusters.enumerated() {
            guard let leader = leader(of: cluster)?.server else { continue }
            // Skip members on corrupted disks, whose corruption may be undetected until the data is read.
            let members = servers(of: cluster).filter {
                leader.core.configuration.member($0.server.uid) != nil && !computers[$0.host].isCorrupted
            }
            if Set(members.map { $0.server.inspectedMachine.sessions.encodedPieces() }).count > 1 {
                fail(.stateMachineSafety, "the sessions of \(clusterNames[cluster]) differ")
            }
            if Set(
                members.map { $0.server.inspectedMachine.overview.first { $0.name == AppendList.digestName }?.value }
            ).count
                > 1
            {
                fail(.stateMachineSafety, "the machines of \(clusterNames[cluster]) have run different versions")
            }
            if leader.inspectedMachine.overview.contains(where: { $0.name == AppendList.misreadsName && $0.value > 0 })
            {
                fail(.kernel, "the machine of \(clusterNames[cluster]) has read other commands than stood in its log")
            }
            for key in 0..<plan.options.keys {
                let work = WorkDrawer.lastWord(of: options.machine, key: key)
                let answers = members.map { answer(of: $0.server, on: $0.host, to: work) }
                guard Set(answers).count > 1 else { continue }
                fail(.stateMachineSafety, "the machines of \(clusterNames[cluster]) differ when asked to \(work)")
            }
        }
    }

    private func entry(of server: HostedServer, on host: Int, at index: LogIndex) -> ByteBuffer? {
        server.table.entry(at: index)
            ?? StoredEntries(disk: computers[host].disk).entry(of: server.log.segments, at: index)
    }

    /// Runs a query directly on a member's state machine and returns the result, or `nil` if the query fails.
    func answer(of server: HostedServer, on host: Int, to work: ClientWork) -> ByteBuffer? {
        var query = ByteBuffer()
        var answer = ByteBuffer()
        work.encode(into: &query)
        let context = QueryContext(index: server.applied, term: server.core.term, machineVersion: 0)
        // A failed query returns `nil`, which is compared across members like any other result.
        do {
            guard let read = try server.inspectedMachine.answer(query, at: context, into: &answer) else {
                return answer
            }
            let entries = ReadEntries(
                of: read.indexes, entries: read.indexes.map { entry(of: server, on: host, at: $0) })
            return read.finish(entries, &answer) ? answer : nil
        } catch { return nil }
    }

    /// A description of all nodes and of all members of each cluster, for failure messages.
    package var stateOfClusters: String {
        let hosts = computers.map { computer in
            "\(computer.name) "
                + (computer.serving != nil
                    ? "serves" : computer.isRefusing ? "refuses" : computer.process != nil ? "starts" : "is down")
                + (computer.serving?.log?.status.waitingForFile == true ? " with a log that waits for a file" : "")
        }
        let clusters = plan.options.clusters.indices.map { cluster in
            "\n  \(clusterNames[cluster]):"
                + servers(of: cluster).map { "\n    n\($0.host + 1) \(summary(of: $0.server))" }.joined()
        }
        return hosts.joined(separator: ", ") + clusters.joined()
    }

    /// Describes the index ranges of the last few segments.
    private static func summary(of segments: SegmentSet) -> String {
        let last = segments.segments.suffix(6)
            .map { "\($0.first)-\($0.last)\($0.isDense ? "" : " (\($0.count))")" }
        let left = segments.segments.count - last.count
        return (left > 0 ? ["\(left) more"] + last : last).joined(separator: ", ")
    }

    /// Returns a one-line description of a member's state.
    func summary(of server: HostedServer) -> String {
        let core = server.core
        let leader = core.leader.map { core.configuration.member($0)?.id.node.description ?? "\($0)" } ?? "nobody"
        let members = core.configuration.members.map { "\($0.id.node)\($0.isVoter ? "" : " (\($0.role))")" }
        let progress =
            core.role == .leader
            ? ", matched "
                + core.peerOverview.map { "\($0.match) \($0.state)\($0.isUp ? "" : " down")" }.joined(separator: " ")
            : ""
        return """
            \(core.role) in term \(core.term)\(core.durableTerm < core.term ? " (\(core.durableTerm) durable)" : ""), log through \(core.lastIndex) of term \(core.lastTerm), durable \
            \(core.durableIndex), commit \(core.commitIndex), applied \(server.applied), follows \(leader), members at \
            \(core.configurationIndex): \(members.joined(separator: ", "))\(core.isRemoved ? ", removed" : "")\(progress), \
            in memory from \(server.table.firstIndex), log from \(core.logTerms.baseIndex), flushed \(server.log.flushed), \
            segments \(Self.summary(of: server.log.segments)), \
            snapshot \(server.log.floor.map { "\($0.index) (\($0.liveCount) live)" } ?? "none")\
            \(server.log.work.isWritingSegments ? ", writing segments" : "")\(server.failure.map { ", halted: \($0)" } ?? "")\(server.log.work.isWritingSnapshot ? ", snapshot" : "")\
            \(server.restore.isRunning ? ", restoring" : "")\(server.segmentReads.isReplaying ? ", replaying" : "")\
            \(server.log.incoming.map { ", receiving \($0.name)\($0.isComplete ? " whole" : "")" } ?? "")
            """
    }
}
