import FlotillaStorage
import FlotillaWire
import NIOCore

/// Manages commands that were accepted but are not in the log yet. These commands count against their connection's
/// limit on outstanding commands, and against the memory limit for entries.
extension Engine {
    func hold(_ items: ByteBuffer, count: Int, from link: Link, in queue: inout WaitingCommands) {
        guard count > 0 else { return }
        link.openCommands += count
        link.openCommandBytes += items.readableBytes
        let batch = WaitingCommands.Batch(
            link: link, number: counters.framesReceived, items: items, count: count, bytes: items.readableBytes)
        entryMemory.update(&queue) { $0.append(batch) }
    }

    /// Returns whether a queued frame need not wait for the state machine or for an earlier frame of normal priority,
    /// which low-priority commands must not overtake.
    func mayAppend(_ batch: WaitingCommands.Batch, to server: HostedServer) -> Bool {
        server.delayed.first.map { $0.number >= batch.number } ?? true
            && !mustAwaitMachine(of: server, adding: batch.items.readableBytes)
    }

    /// Appends at most `limit` commands from one of the leader's queues to the log.
    func append(
        _ limit: Int, from queue: ReferenceWritableKeyPath<HostedServer, WaitingCommands>, of server: HostedServer
    ) {
        var left = limit
        while left > 0, let batch = server[keyPath: queue].first, mayAppend(batch, to: server) {
            let count = min(left, batch.count)
            left -= count
            batch.link.openCommands -= count
            let before = batch.link.openCommandBytes
            do {
                let appended = try appendCommands(batch.items, count: count, for: server, from: batch.link)
                // After a frame's last command, release all of its remaining bytes, because a newer client may have
                // added trailing fields.
                let bytes = count == batch.count ? batch.bytes : appended
                // Release the bytes that were counted while the commands were queued, which include the item headers.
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

    /// Rejects the commands in `batches`, which the caller has removed from a queue.
    func reject(_ batches: [WaitingCommands.Batch], by server: HostedServer, _ error: FlotillaError) {
        for batch in batches {
            batch.link.openCommands -= batch.count
            batch.link.openCommandBytes -= batch.bytes
            server.counters.rejectedCommands += UInt64(batch.count)
            // Ignore the error for a malformed item, which has no correlation ID that could be rejected.
            try? refuse(batch.items, count: batch.count, server: server.uid, error, on: batch.link)
        }
    }
}
