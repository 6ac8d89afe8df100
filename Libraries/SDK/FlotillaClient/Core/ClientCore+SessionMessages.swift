import FlotillaWire
import NIOCore

/// Handles the messages that clusters push to the client's sessions.
extension ClientCore {
    /// Starts to collect the messages that a cluster sends to the session.
    func listen(to name: ClusterName) -> Result<(SessionID, SessionInbox, AsyncStream<Void>), FlotillaError> {
        guard !isShutDown else { return .failure(Self.closed) }
        let cluster = cluster(name)
        guard configuration.exactlyOnce else {
            return .failure(
                FlotillaError(.invalidArgument, "this client has sessions disabled, so it can't receive messages"))
        }
        guard let session = cluster.session.current else {
            return .failure(FlotillaError(.sessionExpired, "the session with \(name) has just ended"))
        }
        let (inbox, arrivals) = SessionInbox.make()
        cluster.listeners.append(inbox)
        ensureWatching()
        // Tell the leader which connection to use for the session's messages. While the session had no listeners, the
        // client did not do so after a change of connection or leader.
        if cluster.session.attachedTo == nil || cluster.session.attachedTo != cluster.leader?.uid {
            reattach(cluster)
        }
        return .success((SessionID(session.id), inbox, arrivals))
    }

    /// Passes the events that a member has sent to a session on to the session's listeners.
    func receive(_ events: SessionEvents) {
        let told = clusters.first { cluster in
            cluster.session.current?.id == events.session.rawValue
                && (cluster.leader?.uid == events.server || cluster.located?.configuration.member(events.server) != nil)
        }
        guard let cluster = told else {
            counters.strayAnswers += 1
            return
        }
        for event in events.events {
            if case .deposed = event { noteDeposed(events.server, cluster) } else { yield(.event(event), of: cluster) }
        }
    }

    func yield(_ message: RawSessionMessage, of cluster: ClusterRoute) {
        cluster.listeners.removeAll { listener in
            switch listener.add(message) {
            case .noReader: return true
            case .dropped:
                counters.droppedMessages += 1
                return false
            case .kept: return false
            }
        }
    }

    /// Handles a member's notice that it is no longer the leader. Sends a keep-alive, so that the next leader learns
    /// the session's connection.
    private func noteDeposed(_ server: ServerUID, _ cluster: ClusterRoute) {
        cluster.deposed(server, hint: nil)
        reattach(cluster)
    }

    /// Sends the leader a keep-alive immediately if the session has listeners. A leader sends a session's messages over
    /// the connection on which it last heard from the session.
    func reattach(_ cluster: ClusterRoute) {
        cluster.session.attachedTo = nil
        guard !cluster.listeners.isEmpty, cluster.session.current != nil else { return }
        cluster.session.keepAliveIsDue = true
        keepSessionAlive(of: cluster)
    }

    /// Records that a leader knows the session's connection. If the leader or the connection has changed, tells the
    /// listeners that messages may have been lost.
    func noteAttached(_ cluster: ClusterRoute, to leader: Target) {
        let wasElsewhere = cluster.session.attachedTo != leader.uid
        cluster.session.attachedTo = leader.uid
        if wasElsewhere { yield(.interrupted, of: cluster) }
    }

    /// Finishes all message streams of a cluster's session.
    ///
    /// - Parameter error: The error that the streams throw to their readers, or `nil` to finish normally.
    func endMessages(of cluster: ClusterRoute, _ error: FlotillaError? = nil) {
        for listener in cluster.listeners {
            if let error { _ = listener.add(.ended(error)) }
            listener.finish()
        }
        cluster.listeners = []
    }
}
