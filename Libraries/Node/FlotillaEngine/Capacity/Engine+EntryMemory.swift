import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import HeapModule

/// Keeps the memory used by log entries below `memory-table-max-bytes`.
extension Engine {
    /// Returns the node-wide memory usage of log entries up to which `server` accepts commands.
    func memoryLimit(for server: HostedServer) -> Int {
        entryMemory.limit(for: server.table, amongServers: servers.runningCount)
    }

    /// Returns an error if a leader has no memory for commands.
    func refusalForMemory(of bytes: Int, by server: HostedServer) -> FlotillaError? {
        guard entryMemory.needsReserve(for: bytes), entryMemory.bytes + bytes > memoryLimit(for: server) else {
            entryMemory.clearRefusal()
            return nil
        }
        entryMemory.recordRefusal(of: bytes, serverLimit: memoryLimit(for: server))
        return FlotillaError(.busy, "memory-table-max-bytes (\(entryMemory.limit)) is reached on \(identity.name)")
    }

    /// Removes entries from the member's memory table that are both applied and stored in segments, or that are no
    /// longer needed.
    ///
    /// - Parameter includingUnapplied: Whether to also remove committed entries that the state machine has yet to
    ///   apply. The member then reads those entries back from segments.
    func releaseMemory(of server: HostedServer, includingUnapplied: Bool = false) {
        let settled = includingUnapplied ? max(server.releasableIndex, server.core.commitIndex) : server.releasableIndex
        let last = server.log.lastReleasableEntry(settled: settled, base: server.core.logTerms.baseIndex)
        entryMemory.update(server.table) { $0.release(through: last) }
    }

    /// Flushes the largest memory tables to segments if all memory tables together use more than half of the limit.
    ///
    /// Flushes normally start when a write-ahead log file becomes full, but memory may reach its limit first. Commands
    /// would then be rejected, so the file would never become full.
    func flushLargestServers() {
        entryMemory.measureLargest(of: servers.lazy.map(\.table))
        var excess = entryMemory.excessBytes
        // If the disk is full, `retryWrites` tries again later.
        guard excess > 0, logs.nextWriteRetry == nil else { return }
        // Usually only a few of many members need a flush, so a heap is faster than sorting.
        var largest = Heap(
            servers.lazy.filter { $0.table.byteCount > 0 }
                .map { MemoryShare(bytes: $0.table.byteCount, slot: $0.slot) })
        while excess > 0, let next = largest.popMax() {
            guard let server = servers[slot: next.slot] else { continue }
            // First release entries that had to stay in memory after the last flush, because they may no longer be
            // needed. The backlog of a slow state machine must not use the memory of all other members.
            releaseMemory(of: server, includingUnapplied: server.mayTrap)
            excess -= next.bytes - server.table.byteCount
            logs.flush(server, through: server.table.lastIndex)
            // Count the member's memory as freed only if a flush is running. A flush cannot start until the entries are
            // durable.
            if server.log.work.isWritingSegments { excess -= server.table.byteCount }
        }
    }

    /// Whether the memory and the write-ahead log can take entries of this size without using a reserve.
    package func hasCapacity(forEntries bytes: Int) -> Bool {
        entryMemory.fits(bytes) && !walStatus.limitReached && !walStatus.diskFull
    }
}

/// The size of one member's memory table, used to find the largest tables.
private struct MemoryShare: Comparable {
    var bytes: Int
    var slot: Int

    /// Orders by size. Of two equal sizes, the value with the lower slot is considered larger.
    static func < (left: MemoryShare, right: MemoryShare) -> Bool {
        left.bytes != right.bytes ? left.bytes < right.bytes : left.slot > right.slot
    }
}
