import FlotillaConsensus
import FlotillaLog
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Detects divergence between the members of a cluster.
///
/// Members that apply the same entries must produce the same replies and states, unless the state machine is not
/// deterministic or memory is corrupted. Members therefore exchange a checksum of their replies for each range of the
/// log, and occasionally a checksum of their state.
///
/// A mostly idle cluster may take months to fill a range, so members that run an application's state machine also
/// compare checksums soon after any change.
extension Engine {
    /// How long a comparison waits for the remaining checksums after the first checksum arrives. The limit for states
    /// is longer, because a large state takes time to checksum.
    private static let timeout = (replies: Duration.seconds(10), state: Duration.seconds(600))
    /// How many ranges of entries in advance a leader schedules a state comparison, so that no member has applied the
    /// chosen entry when it learns of the choice.
    private static let rangesAhead = 8
    /// The minimum interval between log messages about divergence in the same cluster.
    private static let logPause = Duration.seconds(60)

    /// Sets the checksum that identifies this process's executable. Call this method once the checksum is known.
    /// Members are checked for divergence only against members that run the same executable.
    package func programIsKnown(_ program: UInt64) { self.program = program }

    // MARK: Replies

    /// Returns whether `server` exchanges checksums with other members to detect divergence.
    func isCompared(_ server: HostedServer) -> Bool {
        program != nil && server.hasOtherMembers && configuration.comparedEntries > 0
    }

    /// The number of entries that one reply checksum covers. The cap prevents overflow in index arithmetic, and is far
    /// above the length of any real log.
    private var rangeLength: Int { min(configuration.comparedEntries, 1 << 40) }

    /// Returns the last entry that may be applied in the same batch as `index`. A batch must stop at the end of a
    /// checksum range, and at the entry after which the state is compared.
    func endOfComparedRange(from index: LogIndex, by server: HostedServer) -> LogIndex {
        let length = UInt64(rangeLength)
        let end = LogIndex((index.rawValue - 1) / length * length + length)
        let state = server.comparison.nextState
        return state >= index ? min(end, state) : end
    }

    /// Called after entries were applied. Sends checksums to the other members if the last applied entry completes a
    /// range, or is the entry after which states are compared.
    func compare(_ server: HostedServer) {
        let last = server.applied
        compareIfNamed(server)
        let length = UInt64(rangeLength)
        guard last.rawValue % length == 0 else { return }
        let replies = server.comparison.replies
        server.comparison.replies.end()
        // The checksum is comparable only if this member has applied the whole range with one state machine version.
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

    /// Sends this member's checksum to the other members, and compares it with the checksums received from them.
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

    /// Returns whether `peer` is up and runs the same executable as this node.
    private func isComparable(_ peer: Peer) -> Bool { peer.isUp && program != nil && peer.program == program }

    // MARK: States

    /// Returns the index after which a leader wants the members to compare their states, and chooses a new index if a
    /// comparison is due. The leader announces the index with each reply checksum until it has applied that entry.
    private func nameNextState(by server: HostedServer) -> LogIndex? {
        guard server.core.role == .leader, server.hasComparableSnapshots else { return nil }
        if server.comparison.nextState <= server.applied {
            guard isStateDue(of: server) else { return nil }
            server.comparison.nextState = server.applied + Self.rangesAhead * rangeLength
        }
        return server.comparison.nextState
    }

    /// Returns whether a state comparison is due. A comparison costs about as much as a snapshot, so there is at most
    /// one comparison per snapshot, which makes comparisons rarer for large states.
    private func isStateDue(of server: HostedServer) -> Bool {
        let last = server.comparison.lastState
        let snapshots = server.log.snapshots
        return server.applied >= last + configuration.comparedStateInterval
            && (snapshots.newestBytes == 0 || snapshots.newestIndex > last)
    }

    /// On a leader, announces a comparison at the last entry of the log if a time-based comparison is due. No member
    /// can have applied past that entry. A disputed follower asks its leader for such a comparison.
    func compareByTime(_ server: HostedServer) {
        if server.distrust?.isDisputed == true {
            server.comparison.schedule.request()
            var request = digest(.replies, from: server.applied, of: server)
            request.term = .zero
            sendToMembers(request, of: server)
        }
        guard server.mayTrap || server.comparison.schedule.isRequested, server.core.role == .leader,
            server.applied > .zero, isCompared(server),
            server.members.contains(where: { $0.peer.map(isComparable) ?? false })
        else { return }
        let bytes = server.hasComparableSnapshots ? Int(clamping: server.log.snapshots.newestBytes) : 0
        let last = server.core.lastIndex
        guard
            server.comparison.schedule.isDue(
                through: last, snapshotBytes: bytes, servers: servers.runningCount, &comparisonTurns, at: now)
        else { return }
        server.comparison.name(last)
        var announcement = digest(.replies, from: server.applied, nextState: last, of: server)
        announcement.term = .zero
        sendToMembers(announcement, of: server)
        compareIfNamed(server)
    }

    /// Sends the checksums of the state and of the incomplete reply range, if the last applied entry is the entry that
    /// the leader chose for a comparison.
    @inline(__always)
    func compareIfNamed(_ server: HostedServer) {
        if server.applied == server.comparison.nextState { compareAtNamedEntry(server) }
    }

    private func compareAtNamedEntry(_ server: HostedServer) {
        guard server.applied != server.comparison.lastState, server.hasMachine, !server.isStopped,
            server.failure == nil, !server.isLent, isCompared(server)
        else { return }
        server.comparison.lastState = server.applied
        checksumState(of: server)
        let replies = server.comparison.replies
        guard replies.isOpen(after: server.applied), server.applied.rawValue % UInt64(rangeLength) != 0 else { return }
        share(digest(.replies, from: replies.first, checksum: replies.checksum, of: server), of: server)
        // Start a new reply checksum here, so that members whose checksums began at different entries, for example
        // after installing a snapshot, become comparable.
        server.comparison.replies.end()
    }

    /// Freezes the state, as for a snapshot, and starts a background job that computes its checksum.
    private func checksumState(of server: HostedServer) {
        // An application's encoder may never return, and each job would occupy another thread.
        if server.mayTrap, server.comparison.isSumming { return }
        guard server.hasComparableSnapshots, let frozen = server.freezeState() else { return }
        // Leave out the sessions of an application's state machine. Sessions cache replies, and replies restored from
        // an earlier release's snapshot may have fewer fields.
        let sessions = server.mayTrap ? SessionTable() : server.machine.sessions
        let state = FrozenState(sessions: { sessions.encodedPieces() }, pieces: frozen.next)
        server.comparison.isSumming = true
        start(.sumUp(state), of: server.uid, .sumUp(digest(.state, from: server.applied, of: server)))
    }

    /// Sends the state's checksum to the other members. Called when the background job has computed the checksum.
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
            if digest.term == .zero { server.comparison.name(next) } else { server.comparison.nextState = next }
            compareIfNamed(server)
        }
        if digest.term == .zero, digest.nextState == nil { server.comparison.schedule.request() }
        if digest.term > .zero { note(digest, of: address.sender, for: server) }
    }

    private func note(_ digest: MemberDigest, of member: ServerUID, for server: HostedServer) {
        if let oldest = server.comparison.oldestIfFull(of: digest.subject) { judge(oldest, of: server, isOver: true) }
        let position = server.comparison.note(digest, of: member, at: now)
        trackTimeouts(of: server)
        if let position { judge(position, of: server) }
    }

    /// Concludes the comparisons that have timed out while waiting for some members' checksums.
    func checkComparisons() {
        for server in trackedServers where !server.isObsolete && !server.comparison.open.isEmpty {
            for position in server.comparison.open.indices.reversed() {
                let range = server.comparison.open[position]
                let timeout = range.subject == .state ? Self.timeout.state : Self.timeout.replies
                if range.since + timeout <= now { judge(position, of: server, isOver: true) }
            }
        }
    }

    /// Evaluates a pending comparison, and reports any diverging members. Divergence is reported immediately if
    /// there is a winner, and otherwise when no more checksums are expected.
    ///
    /// - Parameters:
    ///   - position: the comparison's position in `comparison.open`.
    ///   - isOver: whether to stop waiting for further checksums.
    private func judge(_ position: Int, of server: HostedServer, isOver: Bool = false) {
        // Ignore the checksums of removed members. A diverging member may have been replaced in the meantime, and its
        // checksum must not count against the remaining members.
        let removed = server.comparison.open[position].results.compactMap {
            server.name(of: $0.member) == nil ? $0.member : nil
        }
        server.comparison.settle(removed, in: position)
        let range = server.comparison.open[position]
        let isOver = isOver || !isAwaited(range, by: server)
        let voters = server.core.configuration.members.lazy.filter(\.isVoter).map(\.uid)
        // A term has one leader, so all members that decide by this rule choose the same winner.
        let leader = range.term == server.core.term ? server.core.leader : nil
        let (groups, verdict) = range.judge(voters: voters, leader: leader)
        let (first, differing) = (groups.first ?? [], groups.dropFirst().flatMap(\.self))
        if verdict.isFinal { server.comparison.settle(differing, in: position) }
        if isOver { server.comparison.close(position) }
        if verdict.isFinal, first.contains(server.uid) { settleDispute(of: server, by: range) }
        guard !differing.isEmpty else {
            if verdict.isFinal, server.difference?.isSettled(by: range) == true { server.difference = nil }
            return
        }
        if !verdict.isFinal, leader.map(first.contains) == true, differing.contains(server.uid) {
            markDisputed(server, in: range)
        }
        guard verdict.isFinal || isOver else { return }
        server.counters.differences += 1
        let difference = MemberDifference(
            cluster: server.creation.clusterName, isOfState: range.subject == .state, first: range.first,
            last: range.last, groups: groups.map { $0.compactMap { server.name(of: $0) } }, verdict: verdict)
        report(difference, among: groups, of: server)
        if verdict.isFinal, differing.contains(server.uid) { markDiverged(server, difference) }
    }

    /// Returns whether this member, or a reachable member with the same executable, has yet to provide its checksum for
    /// `range`.
    private func isAwaited(_ range: ComparedRange, by server: HostedServer) -> Bool {
        !range.has(server.uid)
            || server.members.contains { member in !range.has(member.uid) && member.peer.map(isComparable) ?? false }
    }

    /// Records a divergence between members and logs it. The log message is skipped within `logPause` of the previous
    /// message, unless there is now a winner, and the previous divergence had none.
    private func report(_ difference: MemberDifference, among groups: [[ServerUID]], of server: HostedServer) {
        var found = FoundDifference(difference: difference, groups: groups, toldAt: now)
        if let last = server.difference, now < last.toldAt + Self.logPause,
            last.difference.verdict.isFinal || !difference.verdict.isFinal
        {
            found.toldAt = last.toldAt
        } else {
            output.events.append(.membersDiffer(difference))
        }
        server.difference = found
    }

    /// Returns the latest divergence that `server` has detected, or `nil` if there is none. A divergence is
    /// resolved once the members of at most one of its groups are left, which must be the winners if there are any.
    package func knownDifference(of server: HostedServer) -> MemberDifference? {
        guard let found = server.difference else { return nil }
        let left = found.groups.map { $0.contains { server.core.configuration.member($0) != nil } }
        let isOver = found.difference.verdict.isFinal ? !left.dropFirst().contains(true) : left.count { $0 } <= 1
        return isOver ? nil : found.difference
    }
}
