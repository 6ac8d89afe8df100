import FlotillaWire
import NIOCore

/// Keep-alives for the client's sessions. A keep-alive also *attaches* the session: it tells a member over which
/// connection to send the session's messages.
extension ClientCore {
    /// Sends a keep-alive every `interval`, for as long as the session is the cluster's current session.
    ///
    /// - Parameter session: The session's `ClientSession.number`.
    func scheduleKeepAlive(_ session: UInt64, of cluster: ClusterRoute, every interval: TimeAmount) {
        eventLoop.assumeIsolated().scheduleTask(in: interval) {
            guard cluster.session.isCurrent(session), !self.isShutDown else { return }
            cluster.session.keepAliveIsDue = true
            self.keepSessionAlive(of: cluster)
            self.scheduleKeepAlive(session, of: cluster, every: interval)
        }
    }

    /// Sends the leader a keep-alive for the session, if one is due and the leader is known.
    func keepSessionAlive(of cluster: ClusterRoute) {
        guard cluster.session.keepAliveIsDue, !cluster.session.isSendingKeepAlive,
            let (id, number) = cluster.session.current.map({ ($0.id, $0.number) }), !isShutDown
        else { return }
        guard let leader = cluster.leader, let connection = connect(link(to: leader)).connection else {
            return startLocating(cluster)
        }
        cluster.session.isSendingKeepAlive = true
        let sent = NIODeadline.now()
        if cluster.silentSince == nil { cluster.silentSince = sent }
        // Do not time out before the next keep-alive is due, because a resent request would only queue behind this one.
        let timeout = max(Self.openingTime, .nanoseconds(cluster.session.lease.nanoseconds / 3))
        connection.send(
            PendingRequest(request: .keepSessions(leader.uid, [id]), deadline: sent + timeout) { result in
                guard cluster.session.isCurrent(number) else { return }
                cluster.session.isSendingKeepAlive = false
                switch result {
                case .success:
                    cluster.session.keepAliveIsDue = false
                    cluster.session.isKept(since: sent)
                    self.noteAttached(cluster, to: leader)
                    self.attachAtHome(cluster)
                    self.learnNewMembers(of: cluster, at: .now())
                case .failure(let error): self.keepAliveFailed(error, cluster, leader)
                }
            })
        ensureSweep()
    }

    private func keepAliveFailed(_ error: FlotillaError, _ cluster: ClusterRoute, _ leader: Target) {
        if error.code == .sessionExpired {
            dropSession(of: cluster)
            return flush(cluster)
        }
        if error.code == .forbidden {
            // The client has lost its permission in the access file. Fail the message streams, so that their readers do
            // not wait indefinitely.
            endMessages(of: cluster, error)
            dropSession(of: cluster)
            return flush(cluster)
        }
        if error.isCertainlyNotApplied { cluster.deposed(leader.uid, hint: error.leader) }
        eventLoop.assumeIsolated().scheduleTask(in: cluster.session.backOff.next()) {
            self.keepSessionAlive(of: cluster)
        }
    }

    /// Sends a keep-alive to the member on the client's home node, so that this member can deliver the state machine's
    /// local messages to the session.
    func attachAtHome(_ cluster: ClusterRoute) {
        guard configuration.home != nil, let (id, number) = cluster.session.current.map({ ($0.id, $0.number) })
        else { return }
        guard let member = homeMember(of: cluster) else { return lookForHomeMember(of: cluster) }
        guard member.uid != cluster.session.attachedTo else {
            cluster.session.mustAttachAtHome = false
            return
        }
        guard let connection = connect(link(member.address, of: member.id.node, lane: 0)).connection else {
            cluster.session.mustAttachAtHome = true
            return
        }
        let wasMissed = cluster.session.mustAttachAtHome
        cluster.session.mustAttachAtHome = false
        // Ignore most errors of this keep-alive. A follower responds with `notLeader`, and only the leader decides
        // whether the session has expired.
        connection.send(
            PendingRequest(request: .keepSessions(member.uid, [id]), deadline: .now() + Self.openingTime) { result in
                guard cluster.session.isCurrent(number) else { return }
                // The home node no longer hosts this member, so look up its replacement.
                if case .failure(let error) = result, error.code == .unknownServer {
                    return self.lookForHomeMember(of: cluster)
                }
                // If an earlier keep-alive could not be sent to the home node's member, tell the readers of the
                // session's messages that messages from that member may have been lost.
                if wasMissed { self.yield(.interrupted, of: cluster) }
            })
    }

    /// Asks the leader for the current members, because the client's home node may have gained a member.
    private func lookForHomeMember(of cluster: ClusterRoute) {
        cluster.session.mustAttachAtHome = true
        if let leader = cluster.leader {
            ask(cluster, LocateQuestion(address: link(to: leader).key.address, waits: true))
        }
    }

    /// Returns the cluster's member on the client's home node, if there is one.
    func homeMember(of cluster: ClusterRoute) -> Member? {
        configuration.home.flatMap { home in cluster.located?.configuration.members.first { $0.id.node == home } }
    }

    /// Retries `attachAtHome` for all clusters whose session is not yet attached to the member on the home node.
    func retryAttachAtHome() {
        for cluster in clusters { retryAttachAtHome(of: cluster) }
    }

    func retryAttachAtHome(of cluster: ClusterRoute) {
        // Do nothing while the home node has no member. Each keep-alive checks again for such a member.
        guard cluster.session.mustAttachAtHome, homeMember(of: cluster) != nil else { return }
        attachAtHome(cluster)
    }
}
