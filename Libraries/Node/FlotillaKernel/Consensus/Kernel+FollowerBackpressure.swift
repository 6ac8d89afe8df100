import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// Commands that a follower has not taken, because its node had no room.
struct HeldBack {
    /// The first of them.
    var index: LogIndex
    var since: Instant
    /// Until when the follower takes commands all the same, because its cluster can't commit without it.
    var neededUntil: Instant?
}

/// Followers take no commands while their node has no room. The leader hears nothing. It sends them again when the
/// follower has room and asks for them, or when the follower answers its question after a timeout with a conflict.
///
/// A full follower must not keep its cluster from electing a leader or changing its members. So it takes noops and
/// configurations. If it is needed for a majority, it also takes the commands before them. Those are few, since a leader
/// refuses new ones while no majority has room.
extension Kernel {
    /// Whether followers may have to hold commands back. One turn may bring many messages, which gather in the open batch.
    var needsBackpressure: Bool {
        entryMemory.needsReserve(for: open.bytes.readableBytes) || walStatus.limitReached || walStatus.diskFull
            || capacity.backlog.isFull
    }

    /// The part of a message that a follower takes; `nil` if that has nothing new.
    ///
    /// - Parameter entries: not verified yet.
    func admit(_ append: AppendEntries, _ entries: ByteBuffer, for server: HostedServer) -> AppendEntries? {
        sealOpenBatch()
        let last = server.core.lastIndex
        // The leader must learn that it is stale, or where the logs match.
        guard append.term >= server.core.term, append.previousIndex <= last, last < append.lastIndex,
            !hasCapacityForEntries(of: server), !isNeeded(server, by: append)
        else { return append }
        var taken = append
        taken.count = Self.countBeforeNewCommand(append, entries, after: last)
        guard taken.count < append.count else { return append }
        server.counters.appendsHeldBack += 1
        if logs.nextWriteRetry == nil { logs.flush(server, through: last) }
        // After a restart only a message that matches its log tells it what is committed. Applying that frees memory.
        let commitsMore = min(append.commitIndex, last) > server.core.commitIndex
        return taken.lastIndex > last || commitsMore ? taken : nil
    }

    /// Asks the leader for the commands that a follower has held back, if it has room by now.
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
        // A flush may free memory in a moment, and the leader would have to send all of it again.
        guard isFull || isDataDiskFull else { return true }
        // Others have the memory, perhaps a cluster that can't commit. This server goes on, one flush at a time.
        return server.log.covered >= server.core.commitIndex
    }

    /// Whether the leader has sent the same commands again, and still has not committed them.
    private func isNeeded(_ server: HostedServer, by append: AppendEntries) -> Bool {
        let (next, timeout) = (server.core.lastIndex.next, configuration.raft.electionTimeout)
        // Nothing would free that memory again.
        if isUnableToFlush(server), entryMemory.isFarOverLimit { return false }
        if let until = server.heldBack?.neededUntil, now < until { return true }
        guard let held = server.heldBack, held.index == next, held.neededUntil == nil else {
            server.heldBack = HeldBack(index: next, since: now)
            return false
        }
        // The leader knows that this node is full by then.
        guard isFull, append.commitIndex < next, now - held.since >= timeout / 2 else { return false }
        server.heldBack?.neededUntil = now + timeout
        return true
    }

    /// The data disk counts as full for a minute. A server that has flushed all its entries since shows that there is room.
    private func isUnableToFlush(_ server: HostedServer) -> Bool {
        isDataDiskFull && (logs.nextWriteRetry != nil || server.log.covered < server.core.lastIndex)
    }

    /// How many entries of a message come before the first after `last` that needs room.
    private static func countBeforeNewCommand(
        _ append: AppendEntries, _ entries: ByteBuffer, after last: LogIndex
    ) -> Int {
        entries.withUnsafeReadableBytes { bytes in
            var offset = 0
            for count in 0..<append.count {
                // The verification of the whole message reports damage.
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
