import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Reads entries from segments for lagging followers that need entries that are no longer in the leader's memory.
extension Engine {
    /// Queues a segment read for the followers whose next entry is `index`. The read starts when the peer's
    /// `FollowerReadLimiter` selects this leader.
    func fetchEntries(of server: HostedServer, from index: LogIndex) {
        for case let peer? in server.members.map(\.peer) where server.nextIndex(for: peer) == index {
            peer.fetches.wait(server.flow)
        }
    }

    func startWaitingFetches(for peer: Peer) {
        while let flow = peer.fetches.next() {
            // Skip a leader that cannot start a segment read now. That is safe, because the leader queues another
            // request when its running read has finished or its failed read is due for a retry.
            guard let server = servers[flow: flow], !server.segmentReads.isFetching, server.segmentReads.retryAt == nil,
                let next = server.nextIndex(for: peer), next < server.table.firstIndex,
                !server.segmentReads.fetched.contains(where: { $0.holds(next) })
            else { continue }
            let slices = server.log.segments.slices(from: next, through: server.table.firstIndex.previous)
            guard let first = slices.first else { continue }
            server.segmentReads.beginFetch(in: server.core.logEpoch)
            peer.fetches.hold(FollowerReadLimiter.readBytes, next: next, by: flow, at: now)
            start(.read(slices, maxBytes: FollowerReadLimiter.readBytes), of: server.uid, .fetch(first.firstEntry))
        }
    }

    func fetched(_ regions: [MemoryTable.Region], for server: HostedServer) {
        server.segmentReads.endFetch(regions, in: server.core.logEpoch)
        server.counters.entriesFetched += UInt64(regions.reduce(0) { $0 + $1.count })
        step(server, .entriesFetched)
    }

    /// Releases the entries that were read from segments, except for the reads that contain the next entry of some
    /// follower.
    func releaseFetchedEntries(of server: HostedServer) {
        var needed: [LogIndex] = []
        for case let peer? in server.members.map(\.peer) {
            if let next = server.nextIndex(for: peer),
                let read = server.segmentReads.fetched.last(where: { $0.holds(next) })
            {
                peer.fetches.hold(read.reduce(0) { $0 + $1.bytes.readableBytes }, next: next, by: server.flow, at: now)
                needed.append(next)
            } else if !server.segmentReads.isFetching {
                peer.fetches.release(server.flow)
            }
        }
        server.segmentReads.releaseFetched { !needed.contains(where: $0.holds) }
    }

    /// Releases the entries held by leaders whose followers are not accepting entries, if other leaders are waiting to
    /// read for the same peer.
    func checkFetchTurns() {
        for peer in peers where peer.fetches.hasWaiting {
            for flow in peer.fetches.stuckFlows(for: configuration.raft.electionTimeout * 2, at: now) {
                let server = servers[flow: flow]
                guard !peer.window.isWaiting(flow), server?.segmentReads.isFetching != true else { continue }
                server?.segmentReads.releaseFetched()
                peer.fetches.release(flow)
            }
        }
    }
}

extension [MemoryTable.Region] {
    fileprivate func holds(_ index: LogIndex) -> Bool { contains { $0.first <= index && index <= $0.last } }
}
