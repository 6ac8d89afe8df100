import FlotillaConsensus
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
            guard let server = servers[flow: flow], !server.storage.isFetching, server.storage.readRetryAt == nil,
                let next = server.nextIndex(for: peer), next < server.table.firstIndex,
                !server.storage.fetched.contains(where: { $0.holds(next) })
            else { continue }
            let slices = server.storage.segments.slices(from: next, through: server.table.firstIndex.previous)
            guard let first = slices.first else { continue }
            server.storage.isFetching = true
            server.storage.fetchEpoch = server.core.logEpoch
            peer.fetches.hold(FetchTurns.readBytes, next: next, by: flow, at: now)
            start(.read(slices, maxBytes: FetchTurns.readBytes), of: server.uid, .fetch(first.firstEntry))
        }
    }

    func fetched(_ regions: [MemoryTable.Region], for server: HostedServer) {
        server.storage.isFetching = false
        server.counters.entriesFetched += UInt64(regions.reduce(0) { $0 + $1.count })
        // Entries that were truncated meanwhile are not in the log any more, even if the log is as long again.
        if server.core.logEpoch == server.storage.fetchEpoch {
            server.storage.fetched.append(regions)
        }
        step(server, .entriesFetched)
    }

    /// Keeps only the reads that have the next entry of some follower.
    func releaseFetchedEntries(of server: HostedServer) {
        var needed: [LogIndex] = []
        for case let peer? in server.members.map(\.peer) {
            if let next = server.nextIndex(for: peer), let read = server.storage.fetched.last(where: { $0.holds(next) })
            {
                peer.fetches.hold(read.reduce(0) { $0 + $1.bytes.readableBytes }, next: next, by: server.flow, at: now)
                needed.append(next)
            } else if !server.storage.isFetching {
                peer.fetches.release(server.flow)
            }
        }
        server.storage.fetched.removeAll { !needed.contains(where: $0.holds) }
    }

    /// Takes the room from servers whose followers accept nothing, if others wait for it.
    func checkFetchTurns() {
        for peer in peers where peer.fetches.hasWaiting {
            for flow in peer.fetches.stuckFlows(for: configuration.raft.electionTimeout * 2, at: now) {
                let server = servers[flow: flow]
                guard !peer.window.isWaiting(flow), server?.storage.isFetching != true else { continue }
                server?.storage.fetched = []
                peer.fetches.release(flow)
            }
        }
    }
}

extension [MemoryTable.Region] {
    fileprivate func holds(_ index: LogIndex) -> Bool { contains { $0.first <= index && index <= $0.last } }
}
