import FlotillaWire
import NIOCore

/// An outgoing frame of commands or queries. The frame is kept after it is written, until all its operations have
/// completed, so that they can be resent.
final class OutFrame {
    let kind: OperationKind
    private(set) var buffer: ByteBuffer
    /// The slot numbers of the frame's operations, in order.
    private(set) var slots: [Int] = []
    /// The number of the frame's operations that failed or were cancelled while queued, and must not be sent.
    var abandonedCount = 0
    /// The number of the frame's commands that have no serial number and checksum yet.
    var unsealedCount = 0
    /// The queue that recycles the frame's buffer when the frame is released, or `nil` for a frame of retries.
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

    /// Stores the slot numbers that were assigned to the frame's operations.
    func setSlots(_ slots: [Int]) {
        self.slots = slots
        unsealedCount = kind.isQuery ? 0 : slots.count
    }

    var isFull: Bool {
        buffer.writerIndex >= SubmittedFrame.byteTarget || slots.count >= SubmittedFrame.itemsMax
    }

    /// Returns whether an operation of `length` bytes fits into the frame. Nodes reject frames that are longer than
    /// `Limits.frameBytes`.
    func hasCapacity(for length: Int) -> Bool {
        !isFull && (slots.isEmpty || buffer.writerIndex + length <= Limits.frameBytes)
    }

    /// Appends a copy of the encoded operation that `slot` refers to.
    ///
    /// - Returns: The offset of the copy in this frame.
    func copyItem(of slot: Slot, number: Int) -> Int {
        let offset = buffer.writerIndex
        if let bytes = slot.frame?.buffer.getSlice(at: slot.offset, length: slot.length) {
            buffer.writeImmutableBuffer(bytes)
        }
        slots.append(number)
        if !kind.isQuery, !slot.isSealed { unsealedCount += 1 }
        return offset
    }

    /// Gives mutable access to the frame's bytes. The offsets in the slots are relative to the start of these bytes.
    func withUnsafeMutableBytes(_ body: (UnsafeMutableRawBufferPointer) -> Void) {
        buffer.withUnsafeMutableReadableBytes(body)
    }

    /// Writes the frame header and the batch header, which addresses the frame to the member `target`.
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
