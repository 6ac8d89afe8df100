import FlotillaConsensus
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import HeapModule

/// Keeps the entries in memory below their limit.
extension Kernel {
    /// The last part of the limit is for servers that use little.
    private var reservedMemory: Int { configuration.memoryTableBytes / 32 }

    func isNearMemoryLimit(adding bytes: Int) -> Bool {
        memoryBytes + bytes > configuration.memoryTableBytes - reservedMemory
    }

    /// How many bytes all servers may have in memory when one of them takes commands. Only servers that have far less than
    /// the largest may use the reserve. If all below the average could, they would take whatever flushes free, and the
    /// others would wait until their own flush.
    func memoryLimit(for server: HostedServer) -> Int {
        let isLarge = server.table.byteCount > largestTableBytes / 8 && servers.runningCount > 1
        return configuration.memoryTableBytes - (isLarge ? reservedMemory : 0)
    }

    /// Why a leader has no memory for commands; `nil` if it has.
    func refusalForMemory(of bytes: Int, by server: HostedServer) -> FlotillaError? {
        let limit = configuration.memoryTableBytes
        guard memoryBytes + bytes > limit - reservedMemory, memoryBytes + bytes > memoryLimit(for: server) else {
            bytesRefusedForMemory = 0
            return nil
        }
        // Flushes free only what is above half of the limit, so no other node need have room for more than that.
        if bytes <= limit / 2 { bytesRefusedForMemory = bytes + limit - memoryLimit(for: server) }
        return FlotillaError(.busy, "memory-table-max-bytes (\(limit)) is reached on \(identity.name)")
    }

    /// Releases the entries in memory that are applied and in segments, or that nothing needs.
    func releaseMemory(of server: HostedServer) {
        let last = server.log.lastReleasableEntry(settled: server.releasableIndex, base: server.core.logTerms.baseIndex)
        let before = server.table.byteCount
        server.table.release(through: last)
        memoryBytes -= before - server.table.byteCount
    }

    /// Flushes the servers with the most bytes in memory if all servers together use more than half of the limit.
    ///
    /// Otherwise flushes start when log files become full. But memory may reach the limit before that. Commands would
    /// be refused then, so no log file would ever become full.
    func flushLargestServers() {
        let bound = configuration.memoryTableBytes / 2
        largestTableBytes = memoryBytes > bound ? servers.reduce(0) { max($0, $1.table.byteCount) } : 0
        // The disk is full. `retryWrites` tries again later.
        guard memoryBytes > bound, logs.nextWriteRetry == nil else { return }
        var excess = memoryBytes - bound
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
