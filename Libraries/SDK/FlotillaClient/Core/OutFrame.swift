import FlotillaWire
import NIOCore

/// A frame of operations that waits to be written, or that has open operations.
final class OutFrame {
    let kind: OperationKind
    private(set) var buffer: ByteBuffer
    /// The slots of its operations, in order.
    private(set) var slots: [Int] = []
    /// How many of its operations have ended and must not be sent.
    var abandonedCount = 0
    /// How many of its operations are commands without a serial and checksum.
    var unsealedCount = 0
    /// Gets the memory back when none of its operations is open any more.
    private let owner: SubmissionQueue?

    /// An empty frame for retries.
    init(kind: OperationKind) {
        self.kind = kind
        owner = nil
        buffer = ByteBuffer()
        buffer.writeRepeatingByte(0, count: SubmittedFrame.headByteCount)
    }

    /// A frame with the operations that callers have submitted.
    init(kind: OperationKind, buffer: consuming ByteBuffer, from owner: SubmissionQueue) {
        self.kind = kind
        self.buffer = buffer
        self.owner = owner
    }

    deinit { owner?.recycle(buffer) }

    /// Stores the slots that its operations were given.
    func setSlots(_ slots: [Int]) {
        self.slots = slots
        unsealedCount = kind.isQuery ? 0 : slots.count
    }

    var isFull: Bool {
        buffer.writerIndex >= SubmittedFrame.byteTarget || slots.count >= SubmittedFrame.itemsMax
    }

    /// Whether an item of this length can be added. Nodes refuse longer frames than the limit.
    func hasCapacity(for length: Int) -> Bool {
        !isFull && (slots.isEmpty || buffer.writerIndex + length <= Limits.frameBytes)
    }

    /// Appends a copy of a slot's item.
    ///
    /// - Returns: the offset of the copy.
    func copyItem(of slot: Slot, number: Int) -> Int {
        let offset = buffer.writerIndex
        if let bytes = slot.frame?.buffer.getSlice(at: slot.offset, length: slot.length) {
            buffer.writeImmutableBuffer(bytes)
        }
        slots.append(number)
        if !kind.isQuery, !slot.isSealed { unsealedCount += 1 }
        return offset
    }

    /// Gives access to the bytes. Offsets of items start at the first byte.
    func withUnsafeMutableBytes(_ body: (UnsafeMutableRawBufferPointer) -> Void) {
        buffer.withUnsafeMutableReadableBytes(body)
    }

    /// Fills in the header and the head of the batch.
    func seal(target: ServerUID) {
        let end = buffer.writerIndex
        buffer.moveWriterIndex(to: 0)
        let start = buffer.beginFrame(kind.isQuery ? .queries : .commands)
        let body = buffer.writerIndex
        if let consistency = kind.consistency {
            QueryBatch.begin(target: target, consistency: consistency, into: &buffer)
            QueryBatch.setCount(slots.count, from: body, in: &buffer)
        } else {
            CommandBatch.begin(target: target, priority: kind.priority, into: &buffer)
            CommandBatch.setCount(slots.count, from: body, in: &buffer)
        }
        buffer.moveWriterIndex(to: end)
        buffer.endFrame(from: start)
    }
}
