import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Asks the other members, one at a time, for the entries that a repair needs.
extension LogStore {
    /// Requests the next entries, or writes the repair if all entries have arrived.
    func continueRepair(of server: Server) {
        let (log, position) = (server.log, host.position(of: server))
        guard let repair = log.repair, repair.phase == .fetching else { return }
        // The server of a deleted cluster can be deleted now. There may be no member left to ask.
        if let end = position.clusterEnd, end <= position.committed { host.wake(server) }
        guard let next = repair.outstanding.first else { return write(repair, of: server) }
        let candidates = host.members(of: server).filter {
            $0.uid != log.uid && !repair.lackingMembers.contains($0.uid)
        }
        let reachable = candidates.filter(\.isUp).map(\.uid)
        // A member that did not reply in time is asked last.
        if let member = reachable.first(where: { $0 != repair.askedMember }) ?? reachable.first {
            log.repair?.ask(member, at: now)
            let indexes = Array(repair.outstanding.prefix(EntriesRequest.maxCount))
            host.send(.entriesRequest(EntriesRequest(address: log.address(of: member), indexes: indexes)), from: server)
        } else if !repair.lackingMembers.isEmpty, repair.canPostponeNext {
            // The repair waits for an unreachable member only with entries that no other member has.
            log.repair?.postponeNext()
            continueRepair(of: server)
        } else if candidates.isEmpty {
            handleUnavailableEntry(next, repair, of: server)
        } else if !repair.lackingMembers.isEmpty {
            log.repair?.askAgainLater()
        }
    }

    /// Handles a member's reply, which is empty if the member lacks the first entry. An invalid reply counts as empty.
    package func receive(_ reply: EntriesReply, for server: Server) {
        let sender = reply.address.sender
        guard let repair = server.log.repair, repair.outstanding.first == reply.first else { return }
        // On a slow link, entries may arrive after the next member was asked.
        let isLate = reply.entries.readableBytes > 0 && host.members(of: server).contains { $0.uid == sender }
        guard repair.askedMember == sender || isLate else { return }
        let count = verifiedCount(
            of: reply.entries, expecting: repair.outstanding, terms: host.position(of: server).terms)
        if count > 0 {
            server.log.repair?.add(reply.entries, count: count)
        } else {
            server.log.repair?.markLacking(sender)
        }
        continueRepair(of: server)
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

    /// Repeats unanswered requests, and writes the repairs that had to wait. Called periodically.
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
