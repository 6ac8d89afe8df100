import FlotillaWire
import NIOCore

/// The open operations. The position in the table is part of the correlation, so an answer is matched without a
/// dictionary.
struct SlotTable {
    private(set) var slots: [Slot] = []
    private var byRoute = SlotsByRoute()
    private var free: [Int] = []
    private(set) var openCount = 0

    /// Gives each operation of a submitted frame a slot.
    mutating func add(_ submitted: SubmittedFrame, as frame: OutFrame) {
        let numbers = allocateSlots(submitted.items.count)
        slots.withUnsafeMutableBufferPointer { slots in
            var position = 0
            for run in submitted.runs {
                let caller: Caller? = if case .caller(let caller) = run.sink { caller } else { nil }
                let pipeline = if case .pipeline(let number) = run.sink { number } else { 0 }
                while position < run.end {
                    let slot = numbers[position]
                    slots[slot].begin(submitted.items[position], deadline: run.deadline, route: submitted.route, frame)
                    slots[slot].caller = caller
                    slots[slot].pipeline = pipeline
                    position += 1
                }
            }
        }
        for number in numbers { byRoute.move(number, to: submitted.route) }
        frame.setSlots(numbers)
    }

    private mutating func allocateSlots(_ count: Int) -> [Int] {
        openCount += count
        let reused = min(count, free.count)
        var numbers = Array(free.suffix(reused))
        free.removeLast(reused)
        while numbers.count < count {
            numbers.append(slots.count)
            slots.append(Slot())
        }
        return numbers
    }

    /// Marks the operations of a frame as sent, and fills in their correlations, and the serials and checksums of
    /// commands that have none yet.
    ///
    /// - Parameter session: gives out the serials. It must have room.
    mutating func send(_ frame: OutFrame, in session: inout ClientSession?, over connection: Int) {
        let numbers = frame.slots
        let isQuery = frame.kind.isQuery
        let correlationOffset = frame.kind.correlationOffset
        slots.withUnsafeMutableBufferPointer { slots in
            frame.withUnsafeMutableBytes { bytes in
                for number in numbers {
                    precondition(slots[number].frame === frame, "a frame holds an operation that stands elsewhere")
                    slots[number].state = .sent(connection: connection)
                    let range = slots[number].offset..<slots[number].offset + slots[number].length
                    let item = UnsafeMutableRawBufferPointer(rebasing: bytes[range])
                    let correlation =
                        UInt64(slots[number].generation) << 32 | UInt64(UInt32(truncatingIfNeeded: number))
                    item.storeBytes(of: correlation.littleEndian, toByteOffset: correlationOffset, as: UInt64.self)
                    if !isQuery, !slots[number].isSealed {
                        slots[number].seal(item, in: session?.allocateSerial(), of: session?.number ?? 0)
                    }
                }
            }
        }
        frame.unsealedCount = 0
    }

    /// Has a command get a new serial, in another session, before it is sent again.
    mutating func unseal(_ number: Int) {
        slots[number].isSealed = false
        slots[number].session = 0
        slots[number].serial = 0
    }

    /// Frees a slot and returns its content. Later answers to the operation don't match any more.
    mutating func remove(_ number: Int) -> Slot {
        var slot = Slot()
        slot.generation = slots[number].generation &+ 1
        swap(&slot, &slots[number])
        openCount -= 1
        free.append(number)
        return slot
    }

    /// Frees the slot of an operation that was answered, without copying the whole slot.
    ///
    /// - Returns: `nil` if the answer matches no operation; nothing is changed then.
    mutating func answer(_ correlation: UInt64, over connection: Int) -> Answered? {
        guard let number = find(correlation, connection: connection) else { return nil }
        openCount -= 1
        free.append(number)
        return slots[number].end()
    }

    subscript(number: Int) -> Slot {
        _read { yield slots[number] }
        _modify { yield &slots[number] }
    }

    /// The slot that an answer from a connection belongs to; `nil` if there is none.
    func find(_ correlation: UInt64, connection: Int) -> Int? {
        let number = Int(correlation & 0xffff_ffff)
        guard number < slots.count, slots[number].generation == UInt32(correlation >> 32),
            case .sent(connection) = slots[number].state
        else { return nil }
        return number
    }

    /// The numbers of the open slots of some routes for which a condition holds, in ascending order.
    func open(ofRoutes wanted: [Int], where condition: (Slot) -> Bool) -> [Int] {
        wanted.flatMap(byRoute.slots).filter { isOpen($0, and: condition) }.sorted()
    }

    /// The numbers of the open slots for which a condition holds.
    func open(where condition: (Slot) -> Bool) -> [Int] {
        slots.indices.filter { isOpen($0, and: condition) }
    }

    private func isOpen(_ number: Int, and condition: (Slot) -> Bool) -> Bool {
        if case .free = slots[number].state { return false }
        return condition(slots[number])
    }
}
