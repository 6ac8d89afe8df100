import FlotillaWire
import NIOCore

/// Keep-alives for the client's sessions. They also tell a server the connection to which it must send the messages for a
/// session, which is called attaching here.
extension ClientCore {
    /// - Parameter session: `ClientSession.number`.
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
        guard let leader = cluster.leader, let connection = connect(link(leader.address, lane: 0)).connection else {
            return startLocating(cluster)
        }
        cluster.session.isSendingKeepAlive = true
        let sent = NIODeadline.now()
        if cluster.silentSince == nil { cluster.silentSince = sent }
        // A second one would only wait behind the first, so it is repeated no sooner than the next is due.
        let patience = max(Self.openingTime, .nanoseconds(cluster.session.lease.nanoseconds / 3))
        connection.send(
            PendingRequest(request: .keepSessions(leader.uid, [id]), deadline: sent + patience) { result in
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
            // The access file has changed. Whoever takes messages must know that none come any more.
            endMessages(of: cluster, error)
            dropSession(of: cluster)
            return flush(cluster)
        }
        if error.isCertainlyNotApplied { cluster.deposed(leader.uid, hint: error.leader) }
        eventLoop.assumeIsolated().scheduleTask(in: cluster.session.backOff.next()) {
            self.keepSessionAlive(of: cluster)
        }
    }

    /// Tells the member on the client's own node about the session, so that it can send the messages that a state
    /// machine wants sent from there.
    func attachAtHome(_ cluster: ClusterRoute) {
        guard configuration.home != nil, let (id, number) = cluster.session.current.map({ ($0.id, $0.number) })
        else { return }
        guard let member = homeMember(of: cluster) else { return lookForHomeMember(of: cluster) }
        guard member.uid != cluster.session.attachedTo else {
            cluster.session.mustAttachAtHome = false
            return
        }
        guard let connection = connect(link(member.address, lane: 0)).connection else {
            cluster.session.mustAttachAtHome = true
            return
        }
        let wasMissed = cluster.session.mustAttachAtHome
        cluster.session.mustAttachAtHome = false
        // The member answers `notLeader` unless it leads. Only the leader decides whether the session is alive.
        connection.send(
            PendingRequest(request: .keepSessions(member.uid, [id]), deadline: .now() + Self.openingTime) { result in
                guard cluster.session.isCurrent(number) else { return }
                // Another server has replaced the member.
                if case .failure(let error) = result, error.code == .unknownServer {
                    return self.lookForHomeMember(of: cluster)
                }
                // The messages that this member has sent in the meantime are lost.
                if wasMissed { self.yield(.interrupted, of: cluster) }
            })
    }

    /// Asks the leader for the current members, since the client's own node may have one by now.
    private func lookForHomeMember(of cluster: ClusterRoute) {
        cluster.session.mustAttachAtHome = true
        if let leader = cluster.leader { ask(cluster, LocateQuestion(address: leader.address, waits: true)) }
    }

    /// The member on the client's own node.
    func homeMember(of cluster: ClusterRoute) -> Member? {
        configuration.home.flatMap { home in cluster.located?.configuration.members.first { $0.id.node == home } }
    }

    /// Tries `attachAtHome` again for the clusters for which it could not be done.
    func retryAttachAtHome() {
        for cluster in clusters { retryAttachAtHome(of: cluster) }
    }

    func retryAttachAtHome(of cluster: ClusterRoute) {
        // While there is no such member, each keep-alive looks for one.
        guard cluster.session.mustAttachAtHome, homeMember(of: cluster) != nil else { return }
        attachAtHome(cluster)
    }
}
