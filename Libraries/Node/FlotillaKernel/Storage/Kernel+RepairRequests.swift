import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Asks the other members for the entries that a repair needs, one member at a time.
extension Kernel {
    /// How long to wait for a reply before another member is asked.
    private static let replyTimeout = Duration.seconds(1)

    /// Asks for the next entries, or writes the repair if none is missing.
    func continueRepair(of server: HostedServer) {
        guard let repair = server.storage.repair, let missing = repair.missing, !repair.isWorking else { return }
        // If its cluster has ended, the server may be deleted now. Perhaps no member is left to ask.
        if server.core.committedEnd != nil { markDirty(server) }
        guard let next = repair.next else { return write(repair, of: server) }
        let others = server.members.filter { $0.uid != server.uid }
        let able = others.filter { !repair.without.contains($0.uid) && $0.peer?.isUp == true }
        // A member that is down is waited for only with entries that no other member has.
        if able.isEmpty, !repair.without.isEmpty, postpone(next, repair, of: server) {
            return continueRepair(of: server)
        }
        guard others.contains(where: { !repair.without.contains($0.uid) }) else {
            return retryUnavailable(next, repair, of: server)
        }
        // A member that did not reply in time comes last.
        guard let member = able.first(where: { $0.uid != repair.asked }) ?? able.first, let peer = member.peer else {
            if !repair.without.isEmpty { server.storage.repair?.askAgainLater() }
            return
        }
        server.storage.repair?.asked = member.uid
        server.storage.repair?.askedAt = now
        let address = ConsensusAddress(cluster: server.creation.clusterID, sender: server.uid, target: member.uid)
        let indexes = missing[repair.found...].prefix(EntriesRequest.maxCount)
        send(.entriesRequest(EntriesRequest(address: address, indexes: Array(indexes))), to: peer)
    }

    /// The reply has no entries if the member lacks the first one.
    func receive(_ reply: EntriesReply, from peer: Peer) {
        guard let server = servers[reply.address.target], server.creation.clusterID == reply.address.cluster,
            let repair = server.storage.repair, let missing = repair.missing, repair.next == reply.first,
            !repair.isWorking
        else { return }
        // On a slow link, entries may come after the next member was asked.
        let isLate = reply.entries.readableBytes > 0 && server.members.contains { $0.uid == reply.address.sender }
        guard repair.asked == reply.address.sender || isLate else { return }
        let count = verify(reply.entries, against: missing[repair.found...], of: server)
        if count > 0 {
            server.storage.repair?.found += count
            server.storage.repair?.entries.writeImmutableBuffer(reply.entries)
            server.storage.repair?.without = []
            server.storage.repair?.nobodySince = nil
            server.storage.repair?.asked = nil
        } else {
            server.storage.repair?.without.insert(reply.address.sender)
        }
        continueRepair(of: server)
    }

    /// Checks that the entries are those that were requested.
    ///
    /// - Returns: how many there are; 0 if anything is wrong with them.
    private func verify(_ entries: ByteBuffer, against expected: ArraySlice<LogIndex>, of server: HostedServer) -> Int {
        entries.withUnsafeReadableBytes { bytes in
            var offset = 0
            var count = 0
            for index in expected where offset < bytes.count {
                let rest = UnsafeRawBufferPointer(rebasing: bytes[offset...])
                // Whatever is wrong, this is not the entry, and another member is asked.
                guard let header = try? EntryHeader.verify(rest), header.index == index,
                    server.core.logTerms.term(at: index).map({ $0 == header.term }) ?? true
                else { return 0 }
                offset += header.entryLength
                count += 1
            }
            return offset == bytes.count ? count : 0
        }
    }

    /// Asks again where no reply has come or members lacked the entry, and writes repairs that had to wait.
    func checkRepairs() {
        for server in serversInRepair {
            guard let repair = server.storage.repair, !repair.isWorking else { continue }
            if repair.isComplete {
                write(repair, of: server)
                continue
            }
            guard repair.askedAt + Self.replyTimeout <= now, !switchToNextRepair(repair, of: server) else { continue }
            server.storage.repair?.askedAt = now
            continueRepair(of: server)
        }
    }
}
