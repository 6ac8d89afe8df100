import DequeModule
import FlotillaWire
import NIOCore

extension ClientCore {
    /// Writes the waiting frames of a cluster, as far as its servers are known and connected and their connections can
    /// take more.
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
        guard let connection = connect(link(target.address, lane: lane)).connection else {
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

    /// Whether the session has enough free serials for the commands of a frame. Answers to earlier commands free some.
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

    /// Frees the operations of a cluster that have ended before they were sent. The client stops looking for the cluster if
    /// nothing else waits for it.
    func dropAbandoned(of cluster: ClusterRoute) {
        cluster.hasAbandoned = false
        func compacted(_ frames: Deque<OutFrame>) -> Deque<OutFrame> {
            let kept = frames.map { frame in
                // A frame is copied only if that frees half of it.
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

    /// A copy of the frame without the operations that have ended. These must not be sent.
    private func withoutAbandoned(_ frame: OutFrame) -> OutFrame {
        let kept = OutFrame(kind: frame.kind)
        for number in frame.slots where table[number].frame === frame {
            table[number].offset = kept.copyItem(of: table[number], number: number)
            table[number].frame = kept
        }
        return kept
    }

    /// Sends nothing to a cluster for a moment, after it had no room or commands went back and forth between its
    /// servers.
    func pause(_ cluster: ClusterRoute) {
        let pause = cluster.refusalBackOff.next()
        cluster.pausedUntil = .now() + pause
        eventLoop.assumeIsolated().scheduleTask(in: pause) { self.flush(cluster) }
    }
}
