import FlotillaWire
import NIOCore

/// Detects unresponsive connections, by driving each connection's `ConnectionWatch` and executing the actions that it
/// returns.
extension ClientCore {
    /// The longest session lease for which an idle connection is pinged. With a longer lease, the regular keep-alives
    /// detect an unresponsive leader in time.
    private static let longestWatchedLease = TimeAmount.seconds(30)
    /// A cheap request that serves as a ping. Every client may list nodes, and few names sort after `zzzz`, so the
    /// response is small. If the name were invalid, the node would merely list all nodes.
    private static let ping = ClientRequest.listNodes(after: try? NodeName("zzzz"))

    var tickInterval: TimeAmount {
        max(
            .milliseconds(5),
            .nanoseconds(configuration.suspicionTimeout.timeAmount.nanoseconds / Int64(ConnectionWatch.ticksPerTimeout))
        )
    }

    /// Starts the periodic check for unresponsive connections. The check repeats while requests are pending or a
    /// session depends on its connection.
    func ensureWatching() {
        guard !isWatching, !isShutDown else { return }
        isWatching = true
        eventLoop.assumeIsolated().scheduleTask(in: tickInterval) { [self] in
            for link in links { if let connection = link.connection { tick(connection) } }
            if !sweepScheduled { sweep(.now()) }
            isWatching = false
            if sweepScheduled || table.openCount > 0 || clusters.contains(where: hasWatchedSession) { ensureWatching() }
        }
    }

    private func hasWatchedSession(_ cluster: ClusterRoute) -> Bool {
        cluster.session.current != nil
            && (!cluster.listeners.isEmpty || cluster.session.lease <= Self.longestWatchedLease)
    }

    private func tick(_ connection: NodeConnection) {
        connection.noteUploadProgress()
        switch connection.watch.tick(isInUse: { isInUse(connection) }) {
        case .ping?: ping(connection)
        case .suspect?: leave(connection)
        case .dial?:
            dialSpare(at: connection.address) { spare in
                spare?.close(Self.closed)
                connection.watch.dialEnded(isWelcomed: spare != nil)
            }
        case .close?:
            connection.close(FlotillaError(.unreachable, "the connection has stopped responding, and a new one works"))
        case nil: break
        }
    }

    private func ping(_ connection: NodeConnection) {
        var written = 0
        connection.send(
            PendingRequest(request: Self.ping, deadline: .distantFuture) { [weak connection] _ in
                guard let connection else { return }
                connection.watch.pingWasAnswered(hasWrittenSince: connection.writtenBytes > written)
            })
        written = connection.writtenBytes
    }

    private func isInUse(_ connection: NodeConnection) -> Bool {
        !connection.requests.isEmpty || table.openCount > 0 && !sent(over: connection).isEmpty
            || clusters.contains { hasWatchedSession($0) && leads(connection, to: $0.leader) }
    }

    private func leads(_ connection: NodeConnection, to target: Target?) -> Bool {
        target.map { link(to: $0).node?.id == connection.node?.id } ?? false
    }

    /// Looks for other members to replace the leaders and local-query targets that are reached through an unresponsive
    /// connection.
    private func leave(_ connection: NodeConnection) {
        for cluster in clusters where cluster.node == nil {
            if leads(connection, to: cluster.local) { cluster.local = nil }
            guard leads(connection, to: cluster.leader) else { continue }
            cluster.laggingMember = nil
            suspectLeader(of: cluster)
        }
        let locals = excludingHeld(sent(over: connection).filter { table[$0].kind == .localQuery })
        resend(locals.filter { route(table[$0].route).0.node == nil })
        drain()
    }
}
