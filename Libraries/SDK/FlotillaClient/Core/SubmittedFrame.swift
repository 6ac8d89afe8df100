import FlotillaWire
import NIOCore

/// One submitted operation. Its bytes are in the frame at `offset`.
struct SubmittedItem: Sendable {
    var correlation: UInt64
    var offset: Int
    var length: Int
}

/// What consecutive operations of one submission have in common.
struct SubmittedRun: Sendable {
    var sink: Sink
    var deadline: NIODeadline
    /// The position after its last item. The first one is where the run before ends.
    var end: Int
}

/// Operations that callers have submitted, encoded in the form of a frame: space for the head, then the items without
/// the fields that are only known when they are sent.
struct SubmittedFrame: Sendable {
    /// A frame is closed when another item like its last one would make it longer than this.
    static let byteTarget = 256 << 10
    /// The most items that a node accepts in a frame.
    static let itemsMax = Limits.openCommandsPerConnection
    /// The length of the frame's header and the batch's head.
    static let headByteCount = FrameHeader.byteCount + CommandBatch.headByteCount

    var route: Int
    var kind: OperationKind
    var buffer: ByteBuffer
    var items: [SubmittedItem] = []
    var runs: [SubmittedRun] = []

    /// An empty frame.
    ///
    /// - Parameters:
    ///   - memory: is used again if nothing else refers to it.
    ///   - capacity: the expected length in bytes.
    ///   - count: the expected number of items.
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

    /// Whether nodes would refuse the frame. Its last item must then go into another one.
    var isTooLong: Bool { buffer.writerIndex > Limits.frameBytes && items.count > 1 }

    /// Writes items until one is refused, the frame is full, or all are written.
    ///
    /// - Parameters:
    ///   - next: the position of the next item.
    ///   - write: encodes the item at a position, and returns its correlation.
    /// - Returns: why an item was refused, if one was.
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
        buffer.writeImmutableBuffer(item)
    }

    /// Notes who waits for the items that were added last.
    mutating func endRun(_ sink: Sink, _ deadline: NIODeadline) {
        guard items.count > runs.last?.end ?? 0 else { return }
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
