import DequeModule
import FlotillaWire
import NIOCore

extension ClientCore {
    /// Writes a cluster's queued frames, provided that the target member is known and connected, and the connection is
    /// writable.
    func flush(_ cluster: ClusterRoute) { flush(CollectionOfOne(cluster)) }

    /// Writes the waiting frames of several clusters. Each connection is flushed only once: with many clusters, a
    /// system call for each would be most of the cost.
    func flush(_ clusters: some Sequence<ClusterRoute>) {
        for cluster in clusters {
            write(cluster)
            if cluster.wantsLeader || cluster.wantsLocal { markForFlush(cluster) }
        }
        let written = unflushed
        unflushed.removeAll(keepingCapacity: true)
        for connection in written { connection.flush() }
    }

    private static let kinds = OperationKind.allCases

    private func write(_ cluster: ClusterRoute) {
        if let until = cluster.pausedUntil {
            guard until <= .now() else { return }
            cluster.pausedUntil = nil
        }
        keepSessionAlive(of: cluster)
        if cluster.wantsSession { _ = ensureSession(cluster) }
        for lane in cluster.lanes.indices {
            for kind in Self.kinds where !cluster.lanes[lane][kind.rawValue].isEmpty {
                write(cluster, lane: lane, kind: kind)
            }
        }
    }

    private func write(_ cluster: ClusterRoute, lane: Int, kind: OperationKind) {
        guard let target = target(of: kind, in: cluster) else {
            startLocating(cluster)
            return
        }
        guard let connection = connect(link(to: target, lane: lane)).connection else {
            startLocating(cluster)
            return
        }
        guard kind.isQuery || ensureSession(cluster) else { return }
        var wrote = false
        while connection.isWritable, let next = cluster.lanes[lane][kind.rawValue].first,
            hasCapacity(for: next, cluster),
            let frame = cluster.lanes[lane][kind.rawValue].popFirst()
        {
            wrote = write(frame, of: cluster, to: target, over: connection) || wrote
        }
        guard wrote else { return }
        if kind.isForLeader, cluster.silentSince == nil { cluster.silentSince = .now() }
        if !unflushed.contains(connection) { unflushed.append(connection) }
    }

    /// Returns whether the session's window has enough free serial numbers for the commands of a frame. Replies to
    /// earlier commands advance the window.
    private func hasCapacity(for frame: OutFrame, _ cluster: ClusterRoute) -> Bool {
        cluster.session.current.map { frame.unsealedCount <= $0.room } ?? true
    }

    private func write(
        _ frame: OutFrame, of cluster: ClusterRoute, to target: Target, over connection: NodeConnection
    ) -> Bool {
        let frame = frame.abandonedCount == 0 ? frame : withoutAbandoned(frame)
        guard !frame.slots.isEmpty else { return false }
        table.send(frame, in: &cluster.session.current, over: connection.number)
        frame.seal(target: target.uid)
        counters.sent += UInt64(frame.slots.count)
        counters.framesSent += 1
        connection.write(frame.buffer)
        return true
    }

    /// Removes operations that failed or were cancelled before they were sent from the cluster's queued frames. If
    /// nothing remains queued, the client can stop searching for the cluster.
    func dropAbandoned(of cluster: ClusterRoute) {
        cluster.hasAbandoned = false
        func compacted(_ frames: Deque<OutFrame>) -> Deque<OutFrame> {
            let kept = frames.map { frame in
                // Rebuild a frame without its failed and cancelled operations only if they are at least half of the
                // frame's operations, because rebuilding copies the frame.
                2 * frame.abandonedCount < frame.slots.count ? frame : withoutAbandoned(frame)
            }
            return Deque(kept.filter { !$0.slots.isEmpty })
        }
        for lane in cluster.lanes.indices {
            for (kind, queue) in cluster.lanes[lane].enumerated() where !queue.isEmpty {
                cluster.lanes[lane][kind] = FrameQueue(
                    retried: compacted(queue.retried), waiting: compacted(queue.waiting))
            }
        }
    }

    /// Returns a copy of the frame without the operations that have already failed or been cancelled, which must not be
    /// sent.
    private func withoutAbandoned(_ frame: OutFrame) -> OutFrame {
        let kept = OutFrame(kind: frame.kind)
        for number in frame.slots where table[number].frame === frame {
            table[number].offset = kept.copyItem(of: table[number], number: number)
            table[number].frame = kept
        }
        return kept
    }

    /// Stops sending to a cluster for a backoff period, after the cluster was busy or its members repeatedly redirected
    /// the client.
    func pause(_ cluster: ClusterRoute) {
        let pause = cluster.refusalBackOff.next()
        cluster.pausedUntil = .now() + pause
        eventLoop.assumeIsolated().scheduleTask(in: pause) { self.flush(cluster) }
    }
}
