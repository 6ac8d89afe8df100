import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Members that apply the same entries must have the same replies and states. A state machine that is not deterministic
/// breaks that, and so does corrupted memory. To notice it, members send each other a checksum of their replies to each
/// range of the log, and from time to time one of their states.
///
/// A quiet cluster may take months to fill a range. So the members of an application's machine also compare soon after any change.
extension Kernel {
    /// How long to wait for the other members' checksums after the first one. A large state takes a while.
    private static let patience = (replies: Duration.seconds(10), state: Duration.seconds(600))
    /// How many ranges ahead a leader chooses the entry after which states are compared. No member may have applied it
    /// yet.
    private static let rangesAhead = 8
    /// How long further differences of a cluster are not logged.
    private static let logPause = Duration.seconds(60)

    /// Sets the number that identifies the program of this process. Called once it is known. Only members that run the
    /// same program are compared.
    public func programIsKnown(_ program: UInt64) { self.program = program }

    // MARK: Replies

    /// Whether a server is compared with others.
    func isCompared(_ server: HostedServer) -> Bool {
        program != nil && server.hasOtherMembers && configuration.comparedEntries > 0
    }

    /// How many entries a range has. The bound keeps sums with it from overflowing; no log comes near it.
    private var rangeLength: Int { min(configuration.comparedEntries, 1 << 40) }

    /// The last entry that may be applied in one run with the next one. The run must end where a range ends or the
    /// state is to be frozen.
    func endOfComparedRange(from index: LogIndex, by server: HostedServer) -> LogIndex {
        let length = UInt64(rangeLength)
        let end = LogIndex((index.rawValue - 1) / length * length + length)
        let state = server.comparison.nextState
        return state >= index ? min(end, state) : end
    }

    /// Called after entries were applied. Sends the other members a checksum if the last entry ends a range, or is the
    /// one after which states are compared.
    func compare(_ server: HostedServer) {
        let last = server.applied
        compareIfNamed(server)
        let length = UInt64(rangeLength)
        guard last.rawValue % length == 0 else { return }
        let replies = server.comparison.replies
        server.comparison.replies.end()
        // The checksum is comparable only if this member has applied the whole range with one version of the machine.
        let isWhole =
            replies.first.rawValue == last.rawValue - length + 1 || replies.first == server.comparison.lastState.next
        guard isWhole, replies.version == server.machineVersion else {
            return
        }
        share(
            digest(
                .replies, from: replies.first, checksum: replies.checksum, nextState: nameNextState(by: server),
                of: server),
            of: server)
    }

    private func digest(
        _ subject: MemberDigest.Subject, from first: LogIndex, checksum: UInt32 = 0, nextState: LogIndex? = nil,
        of server: HostedServer
    ) -> MemberDigest {
        MemberDigest(
            address: ConsensusAddress(cluster: server.creation.clusterID, sender: server.uid, target: server.uid),
            subject: subject, first: first, last: server.applied, term: server.appliedTerm,
            version: server.machineVersion, checksum: checksum, nextState: nextState)
    }

    /// Sends a checksum to the other members, and compares it with theirs.
    private func share(_ digest: MemberDigest, of server: HostedServer) {
        sendToMembers(digest, of: server)
        note(digest, of: server.uid, for: server)
    }

    private func sendToMembers(_ digest: MemberDigest, of server: HostedServer) {
        for member in server.members {
            guard let peer = member.peer, isComparable(peer) else { continue }
            var digest = digest
            digest.address.target = member.uid
            send(.memberDigest(digest), to: peer)
        }
    }

    /// Whether a node is up and runs the same program.
    private func isComparable(_ peer: Peer) -> Bool { peer.isUp && peer.features.runs(program: program) }

    // MARK: States

    /// The entry after which a leader wants states compared next. It repeats that with each checksum until it has
    /// applied the entry itself.
    private func nameNextState(by server: HostedServer) -> LogIndex? {
        guard server.core.role == .leader, server.machine.hasComparableSnapshots else { return nil }
        if server.comparison.nextState <= server.applied {
            guard isStateDue(of: server) else { return nil }
            server.comparison.nextState = server.applied + Self.rangesAhead * rangeLength
        }
        return server.comparison.nextState
    }

    /// Comparing states costs about as much as a snapshot, and large states have fewer snapshots. So there is at most
    /// one comparison for each.
    private func isStateDue(of server: HostedServer) -> Bool {
        let last = server.comparison.lastState
        let snapshots = server.log.snapshots
        return server.applied >= last + configuration.comparedStateInterval
            && (snapshots.newestBytes == 0 || snapshots.newestIndex > last)
    }

    /// Has a leader name the last entry of its log for a comparison, if one is due. No member can have applied more.
    func compareByTime(_ server: HostedServer) {
        guard server.mayTrap, server.core.role == .leader, server.applied > .zero, isCompared(server),
            server.members.contains(where: { $0.peer.map(isComparable) ?? false })
        else { return }
        let bytes = server.machine.hasComparableSnapshots ? Int(clamping: server.log.snapshots.newestBytes) : 0
        let last = server.core.lastIndex
        guard
            server.comparison.schedule.isDue(
                through: last, snapshotBytes: bytes, servers: servers.runningCount, &comparisonTurns, at: now)
        else { return }
        server.comparison.nextState = last
        var announcement = digest(.replies, from: server.applied, nextState: last, of: server)
        announcement.term = .zero
        sendToMembers(announcement, of: server)
        compareIfNamed(server)
    }

    /// Shares the checksums of the state and of the unfinished range, if the leader has named the last applied entry.
    @inline(__always)
    private func compareIfNamed(_ server: HostedServer) {
        if server.applied == server.comparison.nextState { compareAtNamedEntry(server) }
    }

    private func compareAtNamedEntry(_ server: HostedServer) {
        guard server.applied != server.comparison.lastState, server.hasMachine, !server.isStopped,
            server.failure == nil,
            isCompared(server)
        else { return }
        server.comparison.lastState = server.applied
        checksumState(of: server)
        let replies = server.comparison.replies
        guard replies.isOpen(after: server.applied), server.applied.rawValue % UInt64(rangeLength) != 0 else { return }
        share(digest(.replies, from: replies.first, checksum: replies.checksum, of: server), of: server)
        // Members that have begun at different entries, as after snapshots, are comparable from here on.
        server.comparison.replies.end()
    }

    /// Freezes the state, as for a snapshot, and starts a background job that computes its checksum.
    private func checksumState(of server: HostedServer) {
        guard server.machine.hasComparableSnapshots, let frozen = server.machine.freeze() else { return }
        // Sessions keep replies. Those in a snapshot of an application's earlier release may have fewer fields.
        let sessions = server.mayTrap ? SessionTable() : server.machine.sessions
        let state = FrozenState(sessions: { sessions.encodedPieces() }, pieces: frozen.next)
        server.comparison.isSumming = true
        start(.sumUp(state), of: server.uid, .sumUp(digest(.state, from: server.applied, of: server)))
    }

    /// Called when that job has ended.
    func shareStateChecksum(_ digest: MemberDigest, _ checksum: UInt32, bytes: Int, of server: HostedServer) {
        server.comparison.isSumming = false
        server.comparison.schedule.note(stateBytes: bytes)
        guard server.failure == nil, !server.isStopped else { return }
        var digest = digest
        digest.checksum = checksum
        share(digest, of: server)
    }

    // MARK: Comparing

    func receive(_ digest: MemberDigest, from peer: Peer) {
        let address = digest.address
        guard isComparable(peer), let server = servers[address.target],
            server.creation.clusterID == address.cluster,
            server.failure == nil, server.core.configuration.member(address.sender)?.nodeID == peer.id
        else { return }
        if let next = digest.nextState, next >= server.applied, server.core.leader == address.sender {
            server.comparison.nextState = next
            compareIfNamed(server)
        }
        if digest.term > .zero { note(digest, of: address.sender, for: server) }
    }

    private func note(_ digest: MemberDigest, of member: ServerUID, for server: HostedServer) {
        if let oldest = server.comparison.oldestIfFull(of: digest.subject) { judge(oldest, of: server, isOver: true) }
        let position = server.comparison.note(digest, of: member, at: now)
        trackTimeouts(of: server)
        if let position { judge(position, of: server) }
    }

    /// Ends comparisons for which checksums are still missing after their time.
    func checkComparisons() {
        for server in trackedServers where !server.isDeleted && !server.comparison.open.isEmpty {
            for position in server.comparison.open.indices.reversed() {
                let range = server.comparison.open[position]
                let patience = range.subject == .state ? Self.patience.state : Self.patience.replies
                if range.since + patience <= now { judge(position, of: server, isOver: true) }
            }
        }
    }

    /// Finds the members that differ: at once if a majority of all voters agrees, and otherwise when no more checksums
    /// are expected.
    ///
    /// - Parameters:
    ///   - position: of the range or state in `comparison.open`.
    ///   - isOver: whether no more checksums are waited for.
    private func judge(_ position: Int, of server: HostedServer, isOver: Bool = false) {
        // A member that differed may have been replaced meanwhile. Its checksum says nothing against the others.
        let removed = server.comparison.open[position].results.map(\.member).filter { server.name(of: $0) == nil }
        server.comparison.settle(removed, in: position)
        let range = server.comparison.open[position]
        let isOver = isOver || !isAwaited(range, by: server)
        guard range.isDisputed else {
            if isOver { server.comparison.close(position) }
            return
        }
        let (groups, hasMajority) = range.groups(voters: server.core.configuration.voters.map(\.uid))
        let differing = groups.dropFirst().flatMap(\.self)
        if hasMajority { server.comparison.settle(differing, in: position) }
        if isOver { server.comparison.close(position) }
        guard !differing.isEmpty, hasMajority || isOver else { return }
        server.counters.differences += 1
        let difference = MemberDifference(
            cluster: server.creation.clusterName, isOfState: range.subject == .state, first: range.first,
            last: range.last, groups: groups.map { $0.compactMap { server.name(of: $0) } }, hasMajority: hasMajority)
        report(difference, others: differing, of: server)
        if hasMajority, differing.contains(server.uid) { halt(server, differingFrom: groups[0], difference) }
    }

    /// Whether some member may still send its checksum.
    private func isAwaited(_ range: ComparedRange, by server: HostedServer) -> Bool {
        !range.has(server.uid)
            || server.members.contains { member in !range.has(member.uid) && member.peer.map(isComparable) ?? false }
    }

    /// Remembers a difference and logs it, unless one was logged a moment ago.
    private func report(_ difference: MemberDifference, others: [ServerUID], of server: HostedServer) {
        var found = FoundDifference(difference: difference, others: others, toldAt: now)
        if let last = server.difference, now < last.toldAt + Self.logPause,
            last.difference.hasMajority || !difference.hasMajority
        {
            found.toldAt = last.toldAt
        } else {
            output.events.append(.membersDiffer(difference))
        }
        server.difference = found
    }

    /// The last difference that a server knows of. If there was a majority, it is over once the members that differed
    /// are replaced.
    func knownDifference(of server: HostedServer) -> MemberDifference? {
        guard let found = server.difference else { return nil }
        let isOver =
            found.difference.hasMajority && !found.others.contains { server.core.configuration.member($0) != nil }
        return isOver ? nil : found.difference
    }
}
