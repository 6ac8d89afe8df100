import FlotillaMemory
import FlotillaWire
import NIOCore

/// One submitted operation. Its bytes are in the frame at `offset`.
struct SubmittedItem: Sendable {
    var correlation: UInt64
    var offset: Int
    var length: Int
}

/// The result sink and the deadline that consecutive operations of one submission share.
struct SubmittedRun: Sendable {
    var sink: Sink
    var deadline: NIODeadline
    /// The index in the frame's `items` after the run's last operation. A run starts where the previous run ends.
    var end: Int
}

/// Submitted operations, encoded as a frame. The buffer begins with space for the headers, followed by the operations.
/// Fields that are known only at the time of sending are left blank.
struct SubmittedFrame: Sendable {
    /// The target size of a frame in bytes. A frame is closed when another operation of the same size as its last one
    /// would exceed the target.
    static let byteTarget = 256 << 10
    /// The most items that a node accepts in a frame.
    static let itemsMax = Limits.openCommandsPerConnection
    /// The combined length of the frame header and the batch header, in bytes.
    static let headByteCount = FrameHeader.byteCount + CommandBatch.headByteCount

    var route: Int
    var kind: OperationKind
    var buffer: ByteBuffer
    var items: [SubmittedItem] = []
    var runs: [SubmittedRun] = []

    /// Creates an empty frame.
    ///
    /// - Parameters:
    ///   - memory: A buffer whose storage is reused if it is uniquely referenced.
    ///   - capacity: The expected length in bytes.
    ///   - count: The expected number of operations.
    init(route: Int, kind: OperationKind, memory: consuming ByteBuffer, capacity: Int, count: Int) {
        self.route = route
        self.kind = kind
        buffer = memory
        buffer.clear(minimumCapacity: capacity)
        buffer.writeRepeatingByte(0, count: Self.headByteCount)
        items.reserveCapacity(count)
    }

    var isFull: Bool {
        buffer.writerIndex + (items.last?.length ?? 0) > Self.byteTarget || items.count >= Self.itemsMax
    }

    /// Whether the frame exceeds the length that nodes accept, so that its last operation must be moved to another
    /// frame.
    var isTooLong: Bool { buffer.writerIndex > Limits.frameBytes && items.count > 1 }

    /// Encodes operations into the frame until an operation is rejected, the frame is full, or all operations are
    /// written.
    ///
    /// - Parameters:
    ///   - next: The position of the next operation to encode.
    ///   - write: Encodes the operation at the given position, and returns its correlation number.
    /// - Returns: The reason why an operation was rejected, or `nil` if none was rejected.
    mutating func fill(
        from next: inout Int, to end: Int, in budget: inout SubmissionQueue.Budget,
        _ write: (Int, inout ByteBuffer) -> UInt64
    ) -> SubmissionQueue.Admission? {
        while next < end {
            guard budget.openCount < budget.countLimit else { return .full }
            let offset = buffer.writerIndex
            let correlation = write(next, &buffer)
            let length = buffer.writerIndex - offset
            if let refusal = budget.refusal(length, kind) {
                buffer.moveWriterIndex(to: offset)
                return refusal
            }
            budget.acquire(length)
            items.append(SubmittedItem(correlation: correlation, offset: offset, length: length))
            next += 1
            if isFull { return nil }
        }
        return nil
    }

    /// Adds an encoded item.
    mutating func append(_ item: ByteBuffer, correlation: UInt64) {
        items.append(
            SubmittedItem(correlation: correlation, offset: buffer.writerIndex, length: item.readableBytes))
        buffer.writeRaw(item)
        // The next item is written under the queue's lock, so prefetch its memory.
        MemoryRange(of: buffer, from: buffer.writerIndex, bytes: min(item.readableBytes, 512)).prefetch()
    }

    /// Records the result sink and the deadline of the operations that were added since the previous call.
    mutating func endRun(_ sink: Sink, _ deadline: NIODeadline) {
        guard items.count > runs.last?.end ?? 0 else { return }
        // Callers that await their results submit one operation per run.
        if runs.count == 1 { runs.reserveCapacity(items.capacity) }
        runs.append(SubmittedRun(sink: sink, deadline: deadline, end: items.count))
    }

    /// Removes and returns the last item.
    mutating func removeLast() -> (correlation: UInt64, bytes: ByteBuffer)? {
        guard let item = items.popLast(), let bytes = buffer.getSlice(at: item.offset, length: item.length) else {
            return nil
        }
        buffer.moveWriterIndex(to: item.offset)
        return (item.correlation, bytes)
    }

    /// Moves the bytes out of the frame.
    mutating func removeBuffer() -> ByteBuffer {
        var taken = ByteBuffer()
        swap(&taken, &buffer)
        return taken
    }
}
