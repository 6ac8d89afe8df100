import FlotillaStorage
import FlotillaWire
import NIOCore

/// Commands that were accepted and are not in the log yet. They count as open on their connection, and as memory.
extension Kernel {
    func hold(_ items: ByteBuffer, count: Int, from link: Link, in queue: inout WaitingCommands) {
        guard count > 0 else { return }
        link.openCommands += count
        link.openCommandBytes += items.readableBytes
        let batch = WaitingCommands.Batch(
            link: link, number: counters.framesReceived, items: items, count: count, bytes: items.readableBytes)
        entryMemory.update(&queue) { $0.append(batch) }
    }

    /// Whether an earlier frame of normal priority still waits. Commands of low priority must not overtake it.
    func isBehindDelayed(_ batch: WaitingCommands.Batch, of server: HostedServer) -> Bool {
        server.delayed.first.map { $0.number < batch.number } ?? false
    }

    /// Appends at most so many of the commands that wait in one of a leader's queues.
    func append(
        _ limit: Int, from queue: ReferenceWritableKeyPath<HostedServer, WaitingCommands>, of server: HostedServer
    ) {
        var left = limit
        while left > 0, let batch = server[keyPath: queue].first, !isBehindDelayed(batch, of: server) {
            let count = min(left, batch.count)
            left -= count
            batch.link.openCommands -= count
            let before = batch.link.openCommandBytes
            do {
                let appended = try appendCommands(batch.items, count: count, for: server, from: batch.link)
                // Behind the last command a frame may have fields of a later version.
                let bytes = count == batch.count ? batch.bytes : appended
                // While they waited, each was counted together with the header of its item.
                batch.link.openCommandBytes -= bytes
                entryMemory.update(&server[keyPath: queue]) { $0.removeFromFirst(count, bytes: bytes) }
            } catch {
                batch.link.openCommandBytes = before - batch.bytes
                batch.link.openCommands -= batch.count - count
                entryMemory.update(&server[keyPath: queue]) {
                    $0.removeFromFirst(batch.count, bytes: batch.items.readableBytes)
                }
                let refusal = FlotillaError(.refused, error.description)
                let isLater = { (other: WaitingCommands.Batch) in
                    other.link === batch.link && other.number > batch.number
                }
                reject(
                    entryMemory.drain(&server.delayed, where: isLater)
                        + entryMemory.drain(&server.lowPriority, where: isLater), by: server,
                    refusal)
                refuseConnection(batch.link, refusal, sendsError: true)
            }
        }
    }

    /// Rejects commands that were taken out of a queue.
    func reject(_ batches: [WaitingCommands.Batch], by server: HostedServer, _ error: FlotillaError) {
        for batch in batches {
            batch.link.openCommands -= batch.count
            batch.link.openCommandBytes -= batch.bytes
            server.counters.rejectedCommands += UInt64(batch.count)
            // An item that can't be read has no correlation to reject.
            try? refuse(batch.items, count: batch.count, server: server.uid, error, on: batch.link)
        }
    }
}
