import DequeModule
import FlotillaWire
import NIOCore

/// Commands that are not appended yet, in the order in which they came.
struct WaitingCommands {
    /// The rest of one frame.
    struct Batch {
        var link: Link
        /// Frames that came later have higher numbers.
        var number: UInt64
        var items: ByteBuffer
        var count: Int
        /// How many bytes count as open on the connection.
        var bytes: Int
    }

    private var batches: Deque<Batch> = []
    private(set) var count = 0
    /// Invariant: the total size of the batches. Changes go through `EntryMemory`.
    private(set) var bytes = 0

    var isEmpty: Bool { batches.isEmpty }
    var first: Batch? { batches.first }

    /// The sessions that the commands belong to.
    var sessions: Set<UInt64> {
        var sessions: Set<UInt64> = []
        for batch in batches {
            var items = batch.items
            // An item that is longer than the rest of its frame is refused when it is to be appended.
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

    /// Removes commands from the front of the first batch, and so many of its bytes.
    mutating func removeFromFirst(_ taken: Int, bytes: Int) {
        count -= taken
        self.bytes -= bytes
        batches[0].count -= taken
        batches[0].bytes -= bytes
        batches[0].items.moveReaderIndex(forwardBy: bytes)
        if batches[0].count == 0 { batches.removeFirst() }
    }

    /// Takes out the batches that meet a condition.
    mutating func removeAll(where condition: (Batch) -> Bool) -> [Batch] {
        guard batches.contains(where: condition) else { return [] }
        let removed = batches.filter(condition)
        batches.removeAll(where: condition)
        count -= removed.reduce(0) { $0 + $1.count }
        bytes -= removed.reduce(0) { $0 + $1.bytes }
        // An empty queue keeps no storage.
        if batches.isEmpty { batches = [] }
        return Array(removed)
    }
}
