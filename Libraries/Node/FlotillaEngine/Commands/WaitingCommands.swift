import DequeModule
import FlotillaWire
import NIOCore

/// A first-in, first-out queue of commands that have not been appended to the log yet.
struct WaitingCommands {
    /// The commands of one frame that have not been appended yet.
    struct Batch {
        var link: Link
        /// The frame's sequence number in the order of arrival on this node.
        var number: UInt64
        var items: ByteBuffer
        var count: Int
        /// The bytes that this batch contributes to its connection's `openCommandBytes`.
        var bytes: Int
    }

    private var batches: Deque<Batch> = []
    private(set) var count = 0
    /// Invariant: the total size of the batches. The queue must be modified through `EntryMemory`, which accounts for
    /// this size.
    private(set) var bytes = 0

    var isEmpty: Bool { batches.isEmpty }
    var first: Batch? { batches.first }

    /// The IDs of the sessions that the queued commands belong to.
    var sessions: Set<UInt64> {
        var sessions: Set<UInt64> = []
        for batch in batches {
            var items = batch.items
            // Stop at a truncated item. The item is rejected later, when the batch is appended.
            while let length: UInt32 = items.getInteger(at: items.readerIndex, endianness: .little),
                let body = items.getSlice(at: items.readerIndex + CommandBatch.itemByteCount, length: Int(length))
            {
                if let session = CommandPrefix.session(in: body) { sessions.insert(session.id) }
                items.moveReaderIndex(forwardBy: CommandBatch.itemByteCount + Int(length))
            }
        }
        return sessions
    }

    mutating func append(_ batch: Batch) {
        batches.append(batch)
        count += batch.count
        bytes += batch.bytes
    }

    /// Removes `taken` commands, which occupy `bytes` bytes, from the front of the first batch.
    mutating func removeFromFirst(_ taken: Int, bytes: Int) {
        count -= taken
        self.bytes -= bytes
        batches[0].count -= taken
        batches[0].bytes -= bytes
        batches[0].items.moveReaderIndex(forwardBy: bytes)
        if batches[0].count == 0 { batches.removeFirst() }
    }

    /// Removes and returns the batches that satisfy `condition`.
    mutating func removeAll(where condition: (Batch) -> Bool) -> [Batch] {
        guard batches.contains(where: condition) else { return [] }
        let removed = batches.filter(condition)
        batches.removeAll(where: condition)
        count -= removed.reduce(0) { $0 + $1.count }
        bytes -= removed.reduce(0) { $0 + $1.bytes }
        // Release the storage of an empty queue.
        if batches.isEmpty { batches = [] }
        return Array(removed)
    }
}
