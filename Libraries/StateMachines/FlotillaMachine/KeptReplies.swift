import FlotillaMemory
import FlotillaWire
import NIOCore

/// The replies of one session that its client may still request again: those from its lowest open serial on.
///
/// All bytes are in one buffer, since a reply is often smaller than the overhead of an allocation.
struct KeptReplies: Sendable {
    /// The most bytes of replies that are kept. Of a reply beyond that, only the fact remains that its command was
    /// applied.
    static let byteLimit = 64 << 10

    /// What is known about an applied command.
    struct Slot: Sendable, Equatable {
        var serial: UInt64
        /// The command's index in the log.
        var index: LogIndex
        var start: Int
        /// `nil` if the reply is not kept.
        var length: Int?
        /// Whether the machine will reply later.
        var isWithheld = false
    }

    /// In ascending order of their serials. Those before `head` are no longer needed.
    private var slots: [Slot] = []
    private var head = 0
    private var bytes = ByteBuffer()
    /// How many of the bytes belong to needed slots.
    private var live = 0

    /// The needed slots, in ascending order of their serials.
    var needed: ArraySlice<Slot> { slots[head...] }

    /// The memory that keeping a reply needs, while few are kept.
    var memory: [MemoryRange] {
        [MemoryRange(of: slots), MemoryRange(ownerOf: bytes), MemoryRange(of: bytes, from: 0, bytes: 16)]
    }

    /// The reply in a slot; `nil` if it is not kept.
    func reply(in slot: Slot) -> ByteBuffer? { slot.length.flatMap { bytes.getSlice(at: slot.start, length: $0) } }

    /// The slot of a command; `nil` if it was not applied.
    func slot(of serial: UInt64) -> Slot? {
        let place = place(of: serial)
        return place < slots.count && slots[place].serial == serial ? slots[place] : nil
    }

    /// The position of the first slot whose serial is not below `serial`. Most commands come in order, so the end is
    /// checked first.
    private func place(of serial: UInt64) -> Int {
        guard let last = slots.last, last.serial >= serial else { return slots.count }
        var (low, high) = (head, slots.count)
        while low < high {
            let middle = (low + high) / 2
            if slots[middle].serial < serial { low = middle + 1 } else { high = middle }
        }
        return low
    }

    /// The indexes of the commands below a serial whose reply is still to come.
    func unanswered(below serial: UInt64) -> [LogIndex] {
        needed.prefix { $0.serial < serial }.filter(\.isWithheld).map(\.index)
    }

    /// Drops the replies to commands below a serial.
    mutating func drop(below serial: UInt64) {
        while head < slots.count, slots[head].serial < serial {
            live -= slots[head].length ?? 0
            head += 1
        }
        if head == slots.count {
            // For a single slot, this is several times faster than `removeAll`.
            if head == 1 { slots.removeLast() } else { slots.removeAll(keepingCapacity: true) }
            head = 0
            // There may be many sessions, and few are busy, so a burst must not leave its memory behind.
            if bytes.capacity > Self.idleByteLimit { bytes = ByteBuffer() } else { bytes.clear() }
        } else {
            if head >= 64, head * 2 > slots.count {
                slots.removeFirst(head)
                head = 0
            }
            if bytes.writerIndex > 2 * live + Self.idleByteLimit { compact() }
        }
    }

    /// How many unneeded bytes a session may hold.
    private static let idleByteLimit = 16 << 10

    /// How many bytes are allocated, needed or not.
    var heldBytes: Int { bytes.capacity }

    private mutating func compact() {
        var packed = ByteBuffer()
        packed.reserveCapacity(live)
        for position in head..<slots.count {
            guard let reply = reply(in: slots[position]) else { continue }
            slots[position].start = packed.writerIndex
            packed.writeImmutableBuffer(reply)
        }
        bytes = packed
    }

    /// Keeps the reply that `write` appends, unless it is too long. The command must be new.
    mutating func keep(_ serial: UInt64, at index: LogIndex, _ write: (inout ByteBuffer) -> Void) {
        let start = bytes.writerIndex
        write(&bytes)
        let length = bytes.writerIndex - start
        let isKept = live + length <= Self.byteLimit
        insert(Slot(serial: serial, index: index, start: start, length: isKept ? length : nil))
        guard !isKept else {
            live += length
            return
        }
        bytes.moveWriterIndex(to: start)
        // The client may send nothing for long, and then nothing else frees the memory of a long reply.
        if length > Self.byteLimit { compact() }
    }

    /// Records a new command to which the machine will reply later.
    mutating func withhold(_ serial: UInt64, at index: LogIndex) {
        insert(Slot(serial: serial, index: index, start: 0, length: nil, isWithheld: true))
    }

    /// Keeps a late reply, if it is still needed.
    mutating func fulfil(_ serial: UInt64, _ reply: ByteBuffer) {
        let place = place(of: serial)
        guard place < slots.count, slots[place].serial == serial, slots[place].isWithheld else { return }
        slots[place].isWithheld = false
        guard live + reply.readableBytes <= Self.byteLimit else { return }
        slots[place].start = bytes.writerIndex
        slots[place].length = reply.readableBytes
        bytes.writeImmutableBuffer(reply)
        live += reply.readableBytes
    }

    /// Restores a command from a snapshot.
    mutating func restore(_ serial: UInt64, at index: LogIndex, _ reply: ByteBuffer?) {
        guard let reply else { return insert(Slot(serial: serial, index: index, start: 0, length: nil)) }
        insert(Slot(serial: serial, index: index, start: bytes.writerIndex, length: reply.readableBytes))
        bytes.writeImmutableBuffer(reply)
        live += reply.readableBytes
    }

    private mutating func insert(_ slot: Slot) {
        let place = place(of: slot.serial)
        if place == slots.count { slots.append(slot) } else { slots.insert(slot, at: place) }
    }
}
