import FlotillaMemory
import FlotillaWire
import NIOCore

/// The reply cache of one session. Holds the replies that the client may still request by retrying, starting at the
/// lowest serial number for which the client has not received a reply.
///
/// All replies share one buffer, because a reply is often smaller than the overhead of an allocation.
struct KeptReplies: Sendable {
    /// The maximum total size of a session's cached replies. If a reply does not fit, the cache records only that its
    /// command was applied.
    static let byteLimit = 64 << 10

    /// The record of one applied command, with the location of its reply in `bytes`.
    struct Slot: Sendable, Equatable {
        var serial: UInt64
        /// The command's index in the log.
        var index: LogIndex
        var start: Int
        /// The length of the reply in bytes, or `nil` if the reply is not cached.
        var length: Int?
        /// Whether the state machine has deferred the reply and has not sent it yet.
        var isWithheld = false
    }

    /// The applied commands, in ascending order of serial number. The slots before `head` have been dropped.
    private var slots: [Slot] = []
    private var head = 0
    private var bytes = ByteBuffer()
    /// The total size of the replies in `slots[head...]`. The rest of `bytes` belongs to dropped replies.
    private var live = 0

    /// The slots of the commands that the client may still retry, in ascending order of serial number.
    var needed: ArraySlice<Slot> { slots[head...] }

    /// The memory ranges to prefetch before caching the next reply, assuming that the cache holds few replies.
    var memory: [MemoryRange] {
        [MemoryRange(of: slots), MemoryRange(ownerOf: bytes), MemoryRange(of: bytes, from: 0, bytes: 16)]
    }

    /// Returns the reply for `slot`, or `nil` if the reply is not cached.
    func reply(in slot: Slot) -> ByteBuffer? { slot.length.flatMap { bytes.getSlice(at: slot.start, length: $0) } }

    /// Returns the slot of the command with the given serial number, or `nil` if the cache has no record of the
    /// command.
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

    /// Returns the log indexes of the commands with a serial number below `serial` whose replies are still deferred.
    func unanswered(below serial: UInt64) -> [LogIndex] {
        needed.prefix { $0.serial < serial }.filter(\.isWithheld).map(\.index)
    }

    /// Drops the replies to all commands with a serial number below `serial`.
    mutating func drop(below serial: UInt64) {
        while head < slots.count, slots[head].serial < serial {
            live -= slots[head].length ?? 0
            head += 1
        }
        if head == slots.count {
            // For a single slot, `removeLast` is several times faster than `removeAll`.
            if head == 1 { slots.removeLast() } else { slots.removeAll(keepingCapacity: true) }
            head = 0
            // Free a large buffer instead of reusing it, so that many idle sessions do not retain the memory of earlier
            // bursts.
            if bytes.capacity > Self.idleByteLimit { bytes = ByteBuffer() } else { bytes.clear() }
        } else {
            if head >= 64, head * 2 > slots.count {
                slots.removeFirst(head)
                head = 0
            }
            if bytes.writerIndex > 2 * live + Self.idleByteLimit { compact() }
        }
    }

    /// The number of unused buffer bytes that a session may retain before the buffer is freed or compacted.
    private static let idleByteLimit = 16 << 10

    /// The capacity of the reply buffer, including unused bytes.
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

    /// Records a newly applied command, and caches the reply that `write` appends unless the cache would exceed
    /// `byteLimit`. The cache must not contain `serial` yet.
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
        // Free the memory of an oversized reply now, because the client may not send another command for a long time.
        if length > Self.byteLimit { compact() }
    }

    /// Records a newly applied command whose reply the state machine has deferred.
    mutating func withhold(_ serial: UInt64, at index: LogIndex) {
        insert(Slot(serial: serial, index: index, start: 0, length: nil, isWithheld: true))
    }

    /// Caches the deferred reply to the command `serial`, if the client still waits for the reply and the reply fits.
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

    /// Adds an applied command from a snapshot. `reply` is `nil` if the command's reply was not cached.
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
