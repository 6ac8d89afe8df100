import FlotillaWire
import NIOCore

/// The table of all commands and queries in flight. An operation's index in the table is part of its correlation
/// number, so a response is matched without a dictionary lookup.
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

    /// Marks a frame's operations as sent, and writes their correlation numbers. Also writes the serial number and
    /// checksum of each command that has none yet.
    ///
    /// - Parameter session: Allocates the serial numbers. Its window must have enough free serial numbers.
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

    /// Clears a command's session and serial number, so that the command gets a new serial number in the next session
    /// when it is resent.
    mutating func unseal(_ number: Int) {
        slots[number].isSealed = false
        slots[number].session = 0
        slots[number].serial = 0
    }

    /// Frees a slot and returns its previous content. Later responses to the operation no longer match the slot.
    mutating func remove(_ number: Int) -> Slot {
        var slot = Slot()
        slot.generation = slots[number].generation &+ 1
        swap(&slot, &slots[number])
        openCount -= 1
        free.append(number)
        return slot
    }

    /// Frees the slot of the operation to which a response belongs, without copying the whole slot.
    ///
    /// - Returns: The fields needed to deliver the result, or `nil` if the response matches no operation.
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

    /// Returns the number of the slot that a response's correlation number and connection identify, or `nil` if no
    /// operation matches.
    func find(_ correlation: UInt64, connection: Int) -> Int? {
        let number = Int(correlation & 0xffff_ffff)
        guard number < slots.count, slots[number].generation == UInt32(correlation >> 32),
            case .sent(connection) = slots[number].state
        else { return nil }
        return number
    }

    /// Returns the numbers of the occupied slots that belong to the `wanted` routes and satisfy `condition`, in
    /// ascending order.
    func open(ofRoutes wanted: [Int], where condition: (Slot) -> Bool) -> [Int] {
        wanted.flatMap(byRoute.slots).filter { isOpen($0, and: condition) }.sorted()
    }

    /// Returns the numbers of all occupied slots that satisfy `condition`.
    func open(where condition: (Slot) -> Bool) -> [Int] {
        slots.indices.filter { isOpen($0, and: condition) }
    }

    private func isOpen(_ number: Int, and condition: (Slot) -> Bool) -> Bool {
        if case .free = slots[number].state { return false }
        return condition(slots[number])
    }
}
