import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Reads entries from segments for followers that are behind those in memory.
extension Kernel {
    /// Has a read start when it is the server's turn.
    func fetchEntries(of server: HostedServer, from index: LogIndex) {
        for case let peer? in server.members.map(\.peer) where server.nextIndex(for: peer) == index {
            peer.fetches.wait(server.flow)
        }
    }

    func startWaitingFetches(for peer: Peer) {
        while let flow = peer.fetches.next() {
            // The leader asks again when its read has ended, or is to be retried.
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

    /// Keeps only the reads that have the next entry of some follower.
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

    /// Takes the room from servers whose followers accept nothing, if others wait for it.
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
