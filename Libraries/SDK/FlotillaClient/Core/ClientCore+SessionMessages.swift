import FlotillaWire
import NIOCore

/// Messages that clusters send to the client's sessions unasked.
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
        // Without listeners, the client did not attach the session again after changes of connections and leaders.
        if cluster.session.attachedTo == nil || cluster.session.attachedTo != cluster.leader?.uid {
            reattach(cluster)
        }
        return .success((SessionID(session.id), inbox, arrivals))
    }

    /// Handles events that a server has sent to a session.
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

    /// The server that sent the messages does not lead any more. The next leader must learn where the session's client
    /// is.
    private func noteDeposed(_ server: ServerUID, _ cluster: ClusterRoute) {
        cluster.deposed(server, hint: nil)
        reattach(cluster)
    }

    /// Sends the leader a keep-alive at once. A leader sends messages over the connection on which it has last heard of
    /// the session.
    func reattach(_ cluster: ClusterRoute) {
        cluster.session.attachedTo = nil
        guard !cluster.listeners.isEmpty, cluster.session.current != nil else { return }
        cluster.session.keepAliveIsDue = true
        keepSessionAlive(of: cluster)
    }

    /// Notes that a leader knows the connection of the session's client.
    func noteAttached(_ cluster: ClusterRoute, to leader: Target) {
        let wasElsewhere = cluster.session.attachedTo != leader.uid
        cluster.session.attachedTo = leader.uid
        if wasElsewhere { yield(.interrupted, of: cluster) }
    }

    /// Ends the streams of messages.
    ///
    /// - Parameter error: is thrown to those who take messages; `nil` for a normal end.
    func endMessages(of cluster: ClusterRoute, _ error: FlotillaError? = nil) {
        for listener in cluster.listeners {
            if let error { _ = listener.add(.ended(error)) }
            listener.finish()
        }
        cluster.listeners = []
    }
}
