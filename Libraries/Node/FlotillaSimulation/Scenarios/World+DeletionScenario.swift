import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// A scenario in which a cluster is deleted while some of its members are unreachable.
extension World {
    /// The reason why a member misses the deletion of its cluster.
    private enum Absence: CaseIterable {
        case isOff
        /// The member was removed from the cluster, either before or after its node was turned off.
        case wasRemoved
        /// The member was stopped, and its node is partitioned from the others.
        case isStopped
        /// The member's node is off, and the member's files are corrupted before the node restarts.
        case isCorrupted
    }

    /// Deletes a cluster while one of three members, or two of five, are offline, and brings those members back weeks
    /// later. Nothing of the cluster may then remain, and a new cluster with the same name must get members on their
    /// nodes. The new cluster often starts before the offline members return, and the other nodes may by then have
    /// released the write-ahead log files that recorded the deletion.
    func tryDeletion(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(nodes.count >= 5 && random.chance(perMille: 500) ? 5 : 3))
        let away = members.suffix(members.count / 2).map { (host: $0, why: random.pick(Absence.allCases)) }
        let present = Array(members.dropLast(away.count))
        let old = startRequest(&random, on: members)
        let new = startRequest(&random, settings: "another", on: members)
        guard start(old, by: scenarioClient, at: present[0]), isWhole(old, scenarioClient) else { return false }
        if away.contains(where: { $0.why == .isCorrupted }) {
            // Create segments and snapshots, so that there are files to corrupt.
            guard fill(plan.options.logFilesBehind + 1, of: old.cluster, from: scenarioClient) else { return false }
            takeSnapshots(of: old.cluster, scenarioClient)
        }
        for (host, why) in away { guard leave(host, why, old.cluster, &random) else { return false } }
        guard end(old.cluster, scenarioClient) else { return false }
        let isUsedAtOnce = random.chance(perMille: 600)
        if isUsedAtOnce {
            guard start(new, by: scenarioClient, at: present[0]), takesCommands(new.cluster, from: scenarioClient)
            else {
                return false
            }
        }
        letWeeksPass(&random)
        if isUsedAtOnce, random.chance(perMille: 500) {
            guard dropOldLogFilesAndRestart(of: present, by: new.cluster, scenarioClient, &random) else { return false }
        }
        for (host, why) in away { comeBack(host, why, &random) }
        guard serve(members), isGone(old.cluster) else { return false }
        // The disks are intact again, because the corrupted files were deleted with the cluster.
        for (host, why) in away where why == .isCorrupted { computers[host].isCorrupted = false }
        if !isUsedAtOnce { guard start(new, by: scenarioClient, at: random.pick(members)) else { return false } }
        guard isWhole(new, scenarioClient), endIsForgotten(old.cluster, &random) else { return false }
        return end(new.cluster, scenarioClient) && isGone(new.cluster)
    }

    /// Waits until a cluster has accepted a command and all of its members have applied the same entries.
    private func isWhole(_ request: ClientRequest.StartCluster, _ scenarioClient: ScenarioClient) -> Bool {
        guard takesCommands(request.cluster, from: scenarioClient) else { return false }
        let isLevel = advance(for: Self.healLimit) { self.areLevel(request.cluster, count: request.nodes.count) }
        return reached("have all members: \(state(of: request.cluster))", isLevel)
    }

    private func leave(_ host: Int, _ why: Absence, _ cluster: ClusterID, _ random: inout Randomness) -> Bool {
        switch why {
        case .isOff: turnOff(host, &random)
        case .wasRemoved:
            let isOffFirst = random.chance(perMille: 500)
            if isOffFirst { turnOff(host, &random) }
            guard removeScenarioMember(on: host, from: cluster) else { return false }
            wait(random.time(0...500_000_000))
            if !isOffFirst { turnOff(host, &random) }
        case .isStopped:
            guard reached("stop n\(host + 1)", advance(for: Self.healLimit) { self.stop(self.scenarioName, on: host) })
            else {
                return false
            }
            cut(host, from: computers.indices.filter { $0 != host })
        case .isCorrupted:
            let uid = servers(of: cluster).first { $0.host == host }?.server.uid
            computers[host].kill("killed")
            if let uid { harmFiles(in: SegmentFormat.directory(of: uid, in: "/data/servers"), on: computers[host]) }
        }
        return true
    }

    /// Corrupts the header of each segment and snapshot in a directory, and the header's copy at the end of the file.
    /// The node detects the corruption at its next startup.
    private func harmFiles(in directory: String, on computer: Computer) {
        let files = computer.disk.names(in: directory).filter { $0.hasSuffix(".seg") || $0.hasSuffix(".snap") }
        for path in files.map({ "\(directory)/\($0)" }) {
            guard let length = computer.disk.contents(path)?.count, length > 200 else { continue }
            computer.isCorrupted = true
            for offset in [20, length - 100] { computer.disk.flipBit(path, offset: offset, bit: 0) }
        }
    }

    private func comeBack(_ host: Int, _ why: Absence, _ random: inout Randomness) {
        if why == .isStopped {
            join(host, with: computers.indices.filter { $0 != host })
        } else {
            turnOn(host, &random)
        }
    }

    /// Writes until the nodes have released their oldest write-ahead log files, and then restarts the nodes. The nodes
    /// can then recover only the metadata that is repeated in the newer files.
    private func dropOldLogFilesAndRestart(
        of hosts: [Int], by cluster: ClusterID, _ scenarioClient: ScenarioClient, _ random: inout Randomness
    ) -> Bool {
        guard fill(plan.options.logFilesBehind + 2, of: cluster, from: scenarioClient) else { return false }
        _ = advance(for: Self.healLimit) { hosts.allSatisfy { self.letsGo(self.computers[$0]) } }
        wait(1_000_000_000)
        for host in hosts { turnOff(host, &random) }
        for host in hosts { turnOn(host, &random) }
        return serve(hosts) && takesCommands(cluster, from: scenarioClient)
    }

    /// Advances the clocks by several more weeks, and checks that all nodes discard their record of a cluster's
    /// deletion. The check is skipped if a known node is down, because the others keep the record for that node.
    private func endIsForgotten(_ cluster: ClusterID, _ random: inout Randomness) -> Bool {
        let kernels = computers.compactMap(\.serving?.kernel)
        let up = Set(computers.filter { $0.serving != nil }.map(\.lastNodeID))
        guard kernels.allSatisfy({ up.isSuperset(of: $0.engine.knownNodes) }) else { return true }
        for _ in 0..<5 {
            letWeeksPass(&random)
            wait(2_500_000_000)
            if kernels.allSatisfy({ !$0.remembersEnd(of: cluster) }) { return true }
        }
        return reached("forget the end of a cluster of which no node has anything", false)
    }
}
