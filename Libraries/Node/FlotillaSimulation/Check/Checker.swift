import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Observes all members continuously and checks Raft's safety properties (Ongaro and Ousterhout 2014, figure 3).
package final class Checker {
    /// The state of a member when it was last checked.
    private struct Seen {
        var role = Role.follower
        var term = Term.zero
        var commit = LogIndex.zero
        var epoch = LogEpoch.zero
        var configuration = LogIndex.zero
        var log: [LogLine] = []
        /// The timestamp of the last entry that was read from memory.
        var time: UInt64 = 0
        /// How many entries have been compared with the committed log.
        var compared = 0
        var looks = 0
    }

    unowned let world: World
    private var truths: [ClusterID: ClusterTruth] = [:]
    private var rivals = RivalHistories()
    /// The last checked state of each member, by host number and member ID. A host's entries are removed when its
    /// process exits.
    private var seen: [Int: [ServerUID: Seen]] = [:]
    /// The incarnation number with which each node last started. The number must increase at every restart.
    private var incarnations: [NodeID: Incarnation] = [:]
    private(set) var promises = Promises()
    private var acknowledged: [ClusterID: LogIndex] = [:]
    var durable = DurableLogs()
    var confirmations = ReadConfirmations()
    var departures = Departures()
    var firstElections = FirstElections()
    var sizes = ClusterSizes()
    var corruptedServers = CorruptedServers()
    var finalAnswers = FinalAnswers()
    var borders = FleetBorders()
    var healing = HealingRules()
    /// The last time at which each cluster had a configuration with at most one voter, by cluster name. A single voter
    /// can commit and answer queries without contacting other members.
    private(set) var lastAlone: [String: UInt64] = [:]
    /// Each member's current and committed configurations at its last check, by cluster name and host number.
    private var configurations: [String: [Int: [ClusterConfiguration]]] = [:]
    /// Configurations that a member has discarded by truncating its log, by cluster name. A crash restores such a
    /// configuration until the truncation is durable, which can take a long time on a stalled disk.
    private var undone: [String: [(host: Int, configuration: ClusterConfiguration, until: UInt64)]] = [:]
    /// An upper bound, in nanoseconds, on how long a simulated disk can stall.
    private static let stallLimit: UInt64 = 20_000_000_000

    init(world: World) { self.world = world }

    private func truth(of cluster: ClusterID) -> ClusterTruth {
        if let truth = truths[cluster] { return truth }
        let truth = ClusterTruth()
        truths[cluster] = truth
        return truth
    }

    // MARK: Servers

    /// Checks all members of a node. Called after each turn of the node's event loop.
    func look(at kernel: Kernel, on host: Int) {
        for server in kernel.hostedServers {
            if let before = seen[host]?[server.uid], !hasChanged(server, since: before) { continue }
            // Remove the state from the dictionary while it is updated, to avoid a copy-on-write of its log.
            var now = seen[host]?.removeValue(forKey: server.uid) ?? Seen()
            do throws(Violation) {
                try look(at: server, on: host, &now)
            } catch {
                world.fail(error)
            }
            seen[host, default: [:]][server.uid] = now
        }
        checkNode(kernel, on: host)
        if case let actual = kernel.engine.recountedBytesInMemory, actual != kernel.engine.bytesInMemory {
            world.fail(
                .invariant, "n\(host + 1) counts \(kernel.engine.bytesInMemory) bytes in memory, but has \(actual)")
        }
        if kernel.engine.goesOnWithHungDisk {
            world.fail(.kernel, "n\(host + 1) goes on though its disk does nothing any more")
        }
    }

    private func hasChanged(_ server: HostedServer, since before: Seen) -> Bool {
        server.core.term != before.term || server.core.commitIndex != before.commit
            || server.core.role != before.role || server.core.logEpoch != before.epoch
            || server.core.lastIndex.rawValue != UInt64(before.log.count)
            || server.core.configurationIndex != before.configuration
    }

    private func look(at server: HostedServer, on host: Int, _ seen: inout Seen) throws(Violation) {
        let truth = rivals.truth(of: server.uid) ?? truth(of: server.creation.clusterID)
        if server.core.term < seen.term || server.core.commitIndex < seen.commit {
            throw Violation(.monotonic, "\(server.core) was in term \(seen.term) with commit \(seen.commit)")
        }
        let isNewTerm = server.core.term != seen.term || server.core.role != seen.role
        seen.looks += 1
        // Checking the invariants is expensive, so do it only when the term or role changes, and on every 32nd check.
        if isNewTerm || seen.looks % 32 == 0, let violation = server.core.violatedInvariant {
            throw Violation(.invariant, "\(violation): \(server.core)")
        }
        try readLog(of: server, on: host, truth, &seen)
        if server.core.hardState.vote == server.uid { truth.campaigns(in: server.core.term) }
        if isNewTerm, !isOfOtherHistory(server.core.term, of: server.creation.clusterID) {
            try truth.enters(server.core.term, on: host)
        }
        if server.core.role == .leader, isNewTerm {
            try truth.leads(server.uid, on: host, in: server.core.term)
            try truth.elects(seen.log, on: host, in: server.core.term)
            try checkElection(of: server.core)
        } else if server.core.role == .leader, server.core.commitIndex > seen.commit {
            try checkCommit(by: server.core)
        }
        if seen.commit == .zero, rivals.truth(of: server.uid) == nil { departures.note(server) }
        try readCommitted(of: server, on: host, truth, &seen)
        try checkConfiguration(of: server, before: seen.configuration)
        if isNewTerm { try firstElections.check(server, on: host, in: world) }
        if isNewTerm || server.core.configurationIndex != seen.configuration {
            try sizes.check(server)
            if world.plan.options.heals, server.core.role == .leader { try healing.check(leader: server, in: world) }
        }
        note(server, on: host, isNewTerm: isNewTerm, &seen)
    }

    /// Returns whether a cluster has split into several histories through `server shrink`, and a member of any history
    /// has campaigned in `term`. Members of the other histories can legitimately learn of that term.
    private func isOfOtherHistory(_ term: Term, of cluster: ClusterID) -> Bool {
        rivals.hasAny(of: cluster)
            && (truth(of: cluster).hasCampaign(in: term) || rivals.hasCampaign(in: term, of: cluster))
    }

    private func readLog(
        of server: HostedServer, on host: Int, _ truth: ClusterTruth, _ seen: inout Seen
    ) throws(Violation) {
        let last = server.core.lastIndex
        if server.core.logEpoch != seen.epoch {
            guard last >= seen.commit else {
                throw Violation(.committedIsFinal, "\(server.core) had committed \(seen.commit)")
            }
            // Read the log again from the start, to check that no committed entry has changed.
            seen.log.removeAll(keepingCapacity: true)
            seen.time = 0
            seen.epoch = server.core.logEpoch
            seen.compared = 0
            world.report.truncations += 1
        }
        guard UInt64(seen.log.count) < last.rawValue else { return }
        seen.log += linesNotInMemory(of: server, on: host, from: LogIndex(UInt64(seen.log.count) + 1))
        var violation: Violation?
        for slice in server.table.slices(from: LogIndex(UInt64(seen.log.count) + 1), through: last) {
            LogLine.forEachEntry(in: slice) { header in
                guard violation == nil else { return }
                let line = LogLine(header)
                do throws(Violation) {
                    guard header.index.rawValue == UInt64(seen.log.count) + 1 else {
                        throw Violation(.logMatching, "entry \(header.index) stands after \(seen.log.count) entries")
                    }
                    if seen.log.last != .covered {
                        try truth.holds(line, at: header.index, previous: seen.log.last?.term ?? .zero, on: host)
                    }
                    guard header.time >= seen.time else {
                        throw Violation(
                            .entryTime, "entry \(header.index) on n\(host + 1) is earlier than the one before")
                    }
                    seen.time = header.time
                    try truth.times.note(header.time, at: world.scheduler.now) { latestOfTwoClocks(for: server) }
                } catch {
                    violation = error
                }
                seen.log.append(line)
            }
        }
        if let violation { throw violation }
    }

    /// Returns the latest wall-clock time that at least two hosts' clocks have reached. Returns `nil` if the member's
    /// cluster has, or once had, a single voter.
    private func latestOfTwoClocks(for server: HostedServer) -> UInt64? {
        let name = server.creation.clusterName.description
        guard lastAlone[name] == nil, server.core.configuration.voters.count > 1 else { return nil }
        return world.computers.map { $0.clock.highestWall(until: world.scheduler.now) }.sorted().dropLast().last
    }

    private func readCommitted(
        of server: HostedServer, on host: Int, _ truth: ClusterTruth, _ seen: inout Seen
    ) throws(Violation) {
        let commit = server.core.commitIndex
        guard seen.compared < Int(commit.rawValue) else { return }
        guard commit.rawValue <= UInt64(seen.log.count) else {
            throw Violation(.committedIsFinal, "commit \(commit) after the end of \(server.core)")
        }
        for index in seen.compared..<Int(commit.rawValue) {
            let position = LogIndex(UInt64(index) + 1)
            var line = seen.log[index]
            if line == .covered {
                guard index >= truth.committed.count else { continue }
                guard let corrupted = corruptedLine(of: server, at: position, truth) else {
                    throw Violation(.committedIsFinal, "a snapshot covers \(position), which nobody committed")
                }
                line = corrupted
            }
            try truth.commits(line, at: position, by: host, in: server.core.term)
        }
        seen.compared = Int(commit.rawValue)
        world.trace.add(
            world.scheduler.now, .commit, UInt64(host), commit.rawValue, server.core.term.rawValue,
            note: server.creation.clusterName.description)
    }

    private func note(_ server: HostedServer, on host: Int, isNewTerm: Bool, _ seen: inout Seen) {
        let commit = server.core.commitIndex
        let configuration = server.core.configurationIndex
        if isNewTerm {
            world.trace.add(
                world.scheduler.now, .role, UInt64(host), server.core.term.rawValue, server.core.lastIndex.rawValue,
                commit.rawValue, note: "\(server.core.role) of \(server.creation.clusterName)")
            if server.core.role == .leader {
                world.report.elections += 1
                world.elected(server.creation.clusterName)
            }
        }
        if configuration < seen.configuration { noteUndone(of: server, on: host) }
        if configuration != seen.configuration || seen.looks == 1 || seen.commit < configuration {
            noteConfigurations(of: server, on: host)
        }
        if configuration != seen.configuration {
            world.report.configurations += 1
            if configuration < seen.configuration { world.report.configurationsUndone += 1 }
            world.trace.add(
                world.scheduler.now, .configuration, UInt64(host), configuration.rawValue,
                note: server.creation.clusterName.description)
        }
        seen.role = server.core.role
        seen.term = server.core.term
        seen.commit = commit
        seen.configuration = configuration
    }

    /// Returns whether the checker has seen the member running since its node last started.
    func hasSeen(_ server: ServerUID, on host: Int) -> Bool { seen[host]?[server] != nil }

    /// Returns the entry at `index` in the member's log as of the last check, or `nil` if that entry is unknown.
    func line(of server: ServerUID, at index: LogIndex, on host: Int) -> LogLine? {
        guard let log = seen[host]?[server]?.log, index > .zero, index.rawValue <= UInt64(log.count) else { return nil }
        let line = log[Int(index.rawValue) - 1]
        return line == .covered ? nil : line
    }

    // MARK: Starts and stops

    /// Records and checks the state that a node has recovered from its data directory at startup.
    func recovered(_ recovered: RecoveredNode, on host: Int, node: NodeID, incarnation: Incarnation) {
        for server in recovered.servers { durable.recovered(server, stored: storedLines(of: server, on: host)) }
        checkRecovery(recovered, of: node, on: host)
        for server in recovered.servers { checkLoadedEntries(of: server, on: host) }
        // Skip the remaining checks for a disk restored from an old copy, which lacks the votes and acknowledgements
        // made since. The other nodes are responsible for detecting the rollback.
        guard !world.computers[host].isOldCopy else { return }
        if let before = incarnations[node], incarnation <= before {
            world.fail(.recovery, "node \(node) is started again as incarnation \(incarnation), after \(before)")
        }
        incarnations[node] = incarnation
        for server in recovered.servers {
            do throws(Violation) { try promises.check(server) } catch { world.fail(error) }
        }
    }

    /// Adds the counters of a node's members to the report. Called just before the node's process exits.
    func ended(_ kernel: Kernel) {
        for server in kernel.hostedServers { world.report.note(server.counters) }
    }

    /// Discards the per-process state of a host whose process has exited. The host's configurations are retained for a
    /// while: the next process starts from the disk, which may lack the last membership change, while results that were
    /// sent under the newer configuration may still be in flight.
    func forget(_ host: Int) {
        seen[host] = nil
        firstElections.forget(host)
        corruptedServers.forget(host)
        borders.forget(host)
        for name in configurations.keys.sorted() { noteUndone(name, on: host) }
    }

    /// Records the configurations of a node's members after an operator has acted on the node.
    func noteConfigurations(of kernel: Kernel, on host: Int) {
        for server in kernel.hostedServers {
            noteConfigurations(of: server, on: host)
            sizes.accept(server)
        }
    }

    private func noteConfigurations(of server: HostedServer, on host: Int) {
        let name = server.creation.clusterName.description
        let now = [server.core.configuration, server.core.committedConfiguration]
        let before = configurations[name]?[host] ?? []
        if (before + now).contains(where: { $0.voters.count <= 1 }) { lastAlone[name] = world.scheduler.now }
        configurations[name, default: [:]][host] = now
        if rivals.truth(of: server.uid) == nil { departures.note(server) }
    }

    private func noteUndone(of server: HostedServer, on host: Int) {
        noteUndone(server.creation.clusterName.description, on: host)
    }

    private func noteUndone(_ name: String, on host: Int) {
        let until = world.scheduler.now + Self.stallLimit
        for configuration in configurations[name]?[host] ?? [] {
            undone[name, default: []].append((host, configuration, until))
        }
    }

    /// Discards the recorded configurations of a host whose disk has been replaced.
    func wiped(_ host: Int) {
        for name in undone.keys.sorted() { undone[name]?.removeAll { $0.host == host } }
        for name in configurations.keys.sorted() { configurations[name]?[host] = nil }
    }

    /// Returns the configurations that a cluster's members use now, used before their nodes went down, or may revert to
    /// after a crash.
    func configurations(of cluster: String) -> [ClusterConfiguration] {
        let hosts = configurations[cluster] ?? [:]
        let undone = (undone[cluster] ?? []).filter { $0.until > world.scheduler.now }
        return hosts.keys.sorted().flatMap { hosts[$0] ?? [] } + undone.map(\.configuration)
    }

    // MARK: Messages and clients

    /// Records and checks the votes, acknowledgements and leadership confirmations that a node sends to another node.
    func hear(_ bytes: ByteBuffer, from host: Int) {
        var rest = bytes
        while let frame = FrameChaos.nextFrame(of: &rest) {
            guard let type = FrameType(rawValue: frame.type), Promises.concern(type) else { continue }
            var body = frame.bytes
            body.moveReaderIndex(forwardBy: FrameHeader.byteCount)
            guard let (message, address) = decode(type, body, from: host) else { continue }
            do throws(Violation) {
                try checkPromise(message, address, on: host)
                try hearRound(message, address, on: host)
                try promises.hear(message, address)
            } catch {
                world.fail(error)
            }
        }
    }

    func decode(
        _ type: FrameType, _ body: ByteBuffer, from host: Int
    ) -> (ConsensusMessage, ConsensusAddress)? {
        do throws(WireError) {
            return try ConsensusMessage.decode(type, body: body).map { ($0.0, $0.1) }
        } catch {
            world.fail(.kernel, "n\(host + 1) sends a message that can't be read: \(error)")
            return nil
        }
    }

    /// Checks that an acknowledged command is committed at the index given in the acknowledgement.
    func acknowledged(_ attempt: Attempt, at index: LogIndex, cluster: ClusterID) {
        let truth = truth(of: cluster)
        guard index <= truth.lastCommitted, index > .zero else {
            return world.fail(.durability, "entry \(index) is acknowledged but was committed nowhere")
        }
        let line = truth.committed[Int(index.rawValue) - 1]
        let expected = attempt.checksum ^ UInt32(EntryKind.command.rawValue) << 24
        guard line.checksum == expected else {
            return world.fail(.durability, "\(attempt.work) is acknowledged at \(index), where another entry stands")
        }
        acknowledged[cluster] = max(index, acknowledged[cluster] ?? .zero)
    }

    /// Checks that a node has a valid reason to delete a member together with its cluster: a log must contain the
    /// cluster's deletion entry at `index` and `term`.
    ///
    /// If `server shrink` has split the cluster into several histories, the deletion entry of a discarded history is a
    /// valid reason for every member except the voters of the history that the operator keeps.
    func ends(
        _ server: ServerUID, of cluster: ClusterID, at index: LogIndex, in term: Term, on host: Int
    ) throws(Violation) {
        // If `server shrink` has split the cluster, prefer the history to which the member belongs, because several
        // histories may have a deletion entry at the same index and term.
        let own = rivals.truth(of: server).flatMap { $0.hasEnd(at: index, in: term) ? $0 : nil }
        let rival =
            departures.isVoter(server, of: cluster) ? nil : own ?? rivals.truth(of: cluster, endingAt: index, in: term)
        try (rival ?? truth(of: cluster)).ends(at: index, in: term, on: host)
    }

    /// Returns whether the entry that deletes the cluster is committed. If `server shrink` has split the cluster into
    /// several histories, only the history to which `server` belongs is considered.
    func hasEnded(_ server: ServerUID, of cluster: ClusterID) -> Bool {
        (rivals.truth(of: server) ?? truth(of: cluster)).hasEnded
    }

    /// Records that the cluster `copy` starts with the entries of `cluster` through `index`.
    func copies(_ cluster: ClusterID, to copy: ClusterID, through index: LogIndex) {
        truths[copy] = truth(of: cluster).copy(through: index)
    }

    /// Records that a cluster continues from a single member's log. Entries that the other members committed after
    /// `index` are discarded.
    func goesOn(_ cluster: ClusterID, through index: LogIndex) {
        copies(cluster, to: cluster, through: index)
        departures.forget(cluster)
    }

    /// Records that a member continues alone from `index`, in a separate history that the operator will later discard.
    /// The other members are unaware of the split.
    func departs(_ server: ServerUID, from cluster: ClusterID, through index: LogIndex) {
        rivals.add(server, of: cluster, truth(of: cluster).copy(through: index))
        departures.permit(server)
        departures.keep(cluster)
    }

    /// Returns the index of the last command of a cluster that was acknowledged to a client.
    func lastAcknowledged(of cluster: ClusterID) -> LogIndex { acknowledged[cluster] ?? .zero }

    /// Returns the entry that is known to be committed at an index.
    func committed(at index: LogIndex, of cluster: ClusterID) -> ClusterTruth.Line? {
        truth(of: cluster).line(at: index)
    }

    /// Returns whether any member's log has ever contained an entry with this index and term.
    func hasSeen(_ index: LogIndex, _ term: Term, of cluster: ClusterID) -> Bool {
        truth(of: cluster).hasSeen(index, term)
    }

    /// Returns whether the cluster's member on `node` has been the leader in a term after `term`.
    func hasLed(on node: NodeName, after term: Term, of cluster: ClusterID) -> Bool {
        world.computers.contains { $0.name == node && truth(of: cluster).hasLed(on: $0.number, after: term) }
    }

    /// Returns the last index that is known to be committed in a cluster.
    func lastCommitted(of cluster: ClusterID) -> LogIndex { truth(of: cluster).lastCommitted }
}
