import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import HeapModule

/// Keeps the entries in memory below their limit.
extension Kernel {
    /// Returns the node's memory usage up to which a server accepts commands.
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

    /// Releases the entries in memory that are applied and in segments, or that nothing needs.
    func releaseMemory(of server: HostedServer) {
        let last = server.log.lastReleasableEntry(settled: server.releasableIndex, base: server.core.logTerms.baseIndex)
        entryMemory.update(server.table) { $0.release(through: last) }
    }

    /// Flushes the servers with the most bytes in memory if all servers together use more than half of the limit.
    ///
    /// Otherwise flushes start when log files become full. But memory may reach the limit before that. Commands would
    /// be refused then, so no log file would ever become full.
    func flushLargestServers() {
        entryMemory.measureLargest(of: servers.lazy.map(\.table))
        var excess = entryMemory.excessBytes
        // If the disk is full, `retryWrites` tries again later.
        guard excess > 0, logs.nextWriteRetry == nil else { return }
        // A few of many servers are enough, so a heap is faster than sorting.
        var largest = Heap(
            servers.lazy.filter { $0.table.byteCount > 0 }
                .map { MemoryShare(bytes: $0.table.byteCount, slot: $0.slot) })
        while excess > 0, let next = largest.popMax() {
            guard let server = servers[slot: next.slot] else { continue }
            // Entries that stayed in memory after the last flush may not be needed any more.
            releaseMemory(of: server)
            excess -= next.bytes - server.table.byteCount
            logs.flush(server, through: server.table.lastIndex)
            // If no flush could start, because the entries are not durable yet, this server frees no memory.
            if server.log.work.isWritingSegments { excess -= server.table.byteCount }
        }
    }
}

/// The bytes that a server has in memory.
private struct MemoryShare: Comparable {
    var bytes: Int
    var slot: Int

    /// If two have the same size, the one with the lower slot counts as larger.
    static func < (left: MemoryShare, right: MemoryShare) -> Bool {
        left.bytes != right.bytes ? left.bytes < right.bytes : left.slot > right.slot
    }
}
