import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Describes the entries that a follower has declined to append, because its node lacked memory or disk space.
struct HeldBack {
    /// The index of the first entry that the follower declined.
    var index: LogIndex
    var since: Instant
    /// The time until which the follower accepts commands despite its limits, because the cluster cannot commit without
    /// this follower.
    var neededUntil: Instant?
}

/// Applies backpressure on followers, which silently drop commands while their node lacks memory or disk space. The
/// leader resends the commands when the follower asks for them, or when the leader's probe after a timeout reveals the
/// gap.
///
/// A follower at its limits must not block elections or membership changes, so it still accepts no-op and configuration
/// entries. If it is needed for a majority, it also accepts the commands before those entries. There are few such
/// commands, because a leader rejects new commands while no majority has free capacity.
extension Engine {
    /// Whether the node is so low on memory or disk space that followers may have to decline commands. The memory
    /// includes the entries that were appended in this event loop turn and are not in a memory table yet (`open`),
    /// because many messages can arrive in one turn.
    var needsBackpressure: Bool {
        entryMemory.needsReserve(for: open.bytes.readableBytes) || walStatus.limitReached || walStatus.diskFull
            || capacity.backlog.isFull
    }

    /// Returns `append`, shortened to the entries that the follower can accept under backpressure. Returns `nil` if the
    /// shortened message would neither add entries nor advance the commit index.
    ///
    /// - Parameter entries: the encoded entries, which have not been verified yet.
    func admit(_ append: AppendEntries, _ entries: ByteBuffer, for server: HostedServer) -> AppendEntries? {
        sealOpenBatch()
        let last = server.core.lastIndex
        // Pass the message on unchanged if it has an old term, leaves a gap or adds no entries, because the leader
        // needs the reply to step down or to find where the logs match.
        guard append.term >= server.core.term, append.previousIndex <= last, last < append.lastIndex,
            !hasCapacityForEntries(of: server), !isNeeded(server, by: append)
        else { return append }
        var taken = append
        taken.count = Self.countBeforeNewCommand(append, entries, after: last)
        guard taken.count < append.count else { return append }
        server.counters.appendsHeldBack += 1
        if logs.nextWriteRetry == nil { logs.flush(server, through: last) }
        // Keep a message that advances the commit index even if it adds no entries. After a restart, the follower
        // learns the commit index only from a message that matches its log, and applying entries frees memory.
        let commitsMore = min(append.commitIndex, last) > server.core.commitIndex
        return taken.lastIndex > last || commitsMore ? taken : nil
    }

    /// Asks the leader to resend the commands that a follower has declined, if the node has enough memory and disk
    /// space again.
    func requestHeldBackEntries(of server: HostedServer) {
        guard server.heldBack != nil, !needsBackpressure else { return }
        server.heldBack = nil
        var actions = acquireScratch()
        server.core.requestEntries(actions: &actions)
        perform(&actions, for: server)
    }

    private func hasCapacityForEntries(of server: HostedServer) -> Bool {
        guard !walStatus.limitReached, !walStatus.diskFull, !capacity.backlog.isFull else { return false }
        if entryMemory.bytes <= memoryLimit(for: server) { return true }
        guard !entryMemory.isFarOverLimit else { return false }
        // Accept the entries during a brief memory shortage, because a flush may soon free memory and the leader would
        // otherwise have to resend them.
        guard isFull || isDataDiskFull else { return true }
        // If this member has flushed all of its committed entries to segments, the memory is held by other members,
        // perhaps of a cluster that cannot commit. Let this member accept more entries each time its flushes have
        // caught up.
        return server.log.covered >= server.core.commitIndex
    }

    /// Returns whether the cluster needs this follower in order to commit, as shown by the leader resending declined
    /// entries that are still uncommitted. Also updates `server.heldBack`.
    private func isNeeded(_ server: HostedServer, by append: AppendEntries) -> Bool {
        let (next, timeout) = (server.core.lastIndex.next, configuration.raft.electionTimeout)
        // Never accept more entries far above the memory limit if flushes are failing, because nothing would free that
        // memory.
        if isUnableToFlush(server), entryMemory.isFarOverLimit { return false }
        if let until = server.heldBack?.neededUntil, now < until { return true }
        guard let held = server.heldBack, held.index == next, held.neededUntil == nil else {
            server.heldBack = HeldBack(index: next, since: now)
            return false
        }
        // Wait half an election timeout, by which time the leader knows that this node is full and limits new commands.
        guard isFull, append.commitIndex < next, now - held.since >= timeout / 2 else { return false }
        server.heldBack?.neededUntil = now + timeout
        return true
    }

    /// Returns whether a full data disk prevents `server` from flushing. `isDataDiskFull` stays set for a minute, so a
    /// member that has since flushed all of its entries is considered able to flush.
    private func isUnableToFlush(_ server: HostedServer) -> Bool {
        isDataDiskFull && (logs.nextWriteRetry != nil || server.log.covered < server.core.lastIndex)
    }

    /// Returns the number of entries in the message that precede the first new entry (index above `last`) that is
    /// subject to backpressure. No-op, configuration and `endOfLife` entries are exempt.
    private static func countBeforeNewCommand(
        _ append: AppendEntries, _ entries: ByteBuffer, after last: LogIndex
    ) -> Int {
        entries.withUnsafeReadableBytes { bytes in
            var offset = 0
            for count in 0..<append.count {
                // If an entry is malformed, accept the whole message, so that the subsequent verification reports the
                // corruption.
                guard offset <= bytes.count,
                    let header = try? EntryHeader.load(from: UnsafeRawBufferPointer(rebasing: bytes[offset...]))
                else { return append.count }
                if header.index > last, ![.noop, .configuration, .endOfLife].contains(header.kind) { return count }
                offset += header.entryLength
            }
            return append.count
        }
    }
}
