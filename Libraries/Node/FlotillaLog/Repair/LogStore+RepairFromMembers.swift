import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Asks the other members, one at a time, for the entries that a repair needs.
extension LogStore {
    /// The size of the fetched entries of all repairs on the node above which only one repair continues at a time.
    private static var repairBytesMax: Int { 32 << 20 }

    /// Returns whether a repair must wait until a larger repair has written its entries and freed their memory. A
    /// repair that waits for an unreachable member delays no other repair.
    private func waitsForMemory(_ repair: Repair) -> Bool {
        var (total, largest) = (0, 0)
        for other in repairingServers.lazy.compactMap(\.log.repair) {
            total += other.fetchedBytes
            if !other.isBlocked { largest = max(largest, other.fetchedBytes) }
        }
        return total >= Self.repairBytesMax && repair.fetchedBytes < largest
    }

    /// Requests the next entries, or writes the repair if all entries have arrived.
    func continueRepair(of server: Server) {
        let (log, position) = (server.log, host.position(of: server))
        guard let repair = log.repair, repair.phase == .fetching else { return }
        // If the cluster's deletion is committed, let the host delete this member now. The repair may never finish,
        // because the other members may already be deleted.
        if let end = position.clusterEnd, end <= position.committed { host.wake(server) }
        guard let next = repair.outstanding.first else { return write(repair, of: server) }
        let candidates = host.members(of: server).filter {
            $0.uid != log.uid && !repair.lackingMembers.contains($0.uid)
        }
        let reachable = candidates.filter(\.isUp).map(\.uid)
        if reachable.isEmpty { log.repair?.markBlocked() }
        // Prefer a different member to the previously asked member, which did not reply in time.
        if let member = reachable.first(where: { $0 != repair.askedMember }) ?? reachable.first {
            guard !waitsForMemory(repair) else { return }
            log.repair?.ask(member, at: now)
            let indexes = Array(repair.outstanding.prefix(EntriesRequest.maxCount))
            host.send(.entriesRequest(EntriesRequest(address: log.address(of: member), indexes: indexes)), from: server)
        } else if !repair.lackingMembers.isEmpty, repair.canPostponeNext {
            // The reachable members lack this entry, so skip it and fetch the remaining entries. The repair should wait
            // for an unreachable member only for entries that no reachable member has.
            log.repair?.postponeNext()
            continueRepair(of: server)
        } else if candidates.isEmpty {
            handleUnavailableEntry(next, repair, of: server)
        } else if !repair.lackingMembers.isEmpty {
            log.repair?.askAgainLater()
        }
    }

    /// Handles another member's reply to a request for repair entries. The reply is empty if that member lacks the
    /// first requested entry. An invalid reply is treated as empty.
    package func receive(_ reply: EntriesReply, for server: Server) {
        guard let count = acceptedCount(of: reply, for: server) else { return }
        if count > 0 {
            server.log.repair?.add(reply.entries, count: count)
        } else {
            server.log.repair?.markLacking(reply.address.sender)
        }
        continueRepair(of: server)
    }

    /// Returns the number of valid entries in a reply, or `nil` if the reply is not awaited.
    private func acceptedCount(of reply: EntriesReply, for server: Server) -> Int? {
        let sender = reply.address.sender
        guard let repair = server.log.repair, repair.outstanding.first == reply.first else { return nil }
        // Also accept entries from a member that was asked earlier. On a slow connection, its reply may arrive after
        // the next member has been asked.
        let isLate = reply.entries.readableBytes > 0 && host.members(of: server).contains { $0.uid == sender }
        guard repair.askedMember == sender || isLate else { return nil }
        return verifiedCount(of: reply.entries, expecting: repair.outstanding, terms: host.position(of: server).terms)
    }

    /// Returns the number of entries, or 0 if any entry is corrupt or was not requested.
    private func verifiedCount(of entries: ByteBuffer, expecting indexes: ArraySlice<LogIndex>, terms: LogTerms) -> Int
    {
        entries.withUnsafeReadableBytes { bytes in
            var offset = 0
            var count = 0
            for index in indexes where offset < bytes.count {
                let rest = UnsafeRawBufferPointer(rebasing: bytes[offset...])
                // The kind of error does not matter, because another member is asked in any case.
                guard let header = try? EntryHeader.verify(rest), header.index == index,
                    terms.term(at: index).map({ $0 == header.term }) ?? true
                else { return 0 }
                offset += header.entryLength
                count += 1
            }
            return offset == bytes.count ? count : 0
        }
    }

    /// Retries repair requests that have timed out, and writes the repairs that were waiting for another job. Called
    /// periodically.
    package func checkRepairs() {
        for server in repairingServers {
            guard let repair = server.log.repair, repair.phase == .fetching else { continue }
            if repair.isReadyToWrite {
                write(repair, of: server)
            } else if repair.isReplyOverdue(at: now), !switchToWaitingRepair(from: repair, of: server) {
                server.log.repair?.restartTimeout(at: now)
                continueRepair(of: server)
            }
        }
    }
}
