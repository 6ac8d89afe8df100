import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaClient

/// Tests the table of operations in flight, and the frames in which the operations are sent.
@Suite struct SlotTableTests {
    private let queue = SubmissionQueue(countLimit: 1_000, byteLimit: 1 << 30)
    private var table = SlotTable()

    /// Submits commands with the given payload sizes, and returns their frame. Each command's correlation number is its
    /// index in `sizes`.
    private mutating func submit(_ sizes: [Int], route: Int = 0) throws -> OutFrame {
        let (accepted, _, _) = queue.submit(
            count: sizes.count, route: route, kind: .command, sink: .pipeline(5), deadline: .distantFuture
        ) { number, buffer in
            CommandItem.append(hasSession: true, into: &buffer) { $0.writeRepeatingByte(7, count: sizes[number]) }
            return UInt64(number)
        }
        #expect(accepted == sizes.count)
        var submitted = try #require(queue.drain().frames.first)
        let buffer = submitted.removeBuffer()
        let frame = OutFrame(kind: submitted.kind, buffer: buffer, from: queue)
        table.add(submitted, as: frame)
        return frame
    }

    /// Decodes the commands of a frame in the same way as a node.
    private func items(of frame: OutFrame) throws -> [(correlation: UInt64, checksum: UInt32, body: ByteBuffer)] {
        var reader = WireReader(frame.buffer)
        _ = try reader.slice(SubmittedFrame.headByteCount)
        var items: [(correlation: UInt64, checksum: UInt32, body: ByteBuffer)] = []
        while reader.remaining > 0 {
            let length: UInt32 = try reader.integer()
            let checksum: UInt32 = try reader.integer()
            let correlation: UInt64 = try reader.integer()
            items.append((correlation, checksum, try reader.slice(Int(length))))
        }
        return items
    }

    @Test mutating func `a search by route examines only the occupied slots of those routes`() throws {
        let slots = try [2, 1, 0, 2, 1].map { try submit([1], route: $0).slots[0] }
        _ = table.remove(slots[3])
        _ = table.remove(slots[4])
        let reused = try submit([1], route: 0).slots
        #expect(reused == [slots[4]])

        var lookedAt: [Int] = []
        let found = table.open(ofRoutes: [1, 2]) { slot in
            lookedAt.append(slot.route)
            return true
        }
        #expect(found == [slots[0], slots[1]] && lookedAt == [1, 2])
        #expect(table.open(ofRoutes: [0]) { _ in true } == [slots[2], slots[4]])
        #expect(table.open(ofRoutes: [0]) { _ in false }.isEmpty)
    }

    @Test("A sent frame contains the length, the checksum and the serial number of each command")
    mutating func sent() throws {
        let sizes = [3, 0, 200]
        let frame = try submit(sizes)
        var session: ClientSession? = ClientSession(id: 9)
        table.send(frame, in: &session, over: 4)
        let items = try items(of: frame)
        #expect(items.map(\.body.readableBytes) == sizes.map { $0 + 28 })
        for (place, item) in items.enumerated() {
            #expect(item.checksum == Checksum.crc32c(Array(item.body.readableBytesView)))
            #expect(
                CommandPrefix.session(in: item.body)
                    == CommandPrefix.Session(id: 9, serial: UInt64(place) + 1, lowestOpenSerial: 1))
            #expect(table.answer(item.correlation, over: 3) == nil, "another connection answers")
            let answered = table.answer(item.correlation, over: 4)
            #expect(answered?.correlation == UInt64(place))
            #expect(answered?.pipeline == 5)
            #expect(answered?.serial == UInt64(place) + 1)
            #expect(table.answer(item.correlation, over: 4) == nil, "a second answer finds it")
        }
        #expect(table.openCount == 0)
    }

    @Test("A resent command keeps its serial number, and a late reply to its first attempt is ignored")
    mutating func repeated() throws {
        let frame = try submit([10, 20])
        var session: ClientSession? = ClientSession(id: 9)
        table.send(frame, in: &session, over: 4)
        let first = try items(of: frame)[1]
        let number = frame.slots[1]
        let again = OutFrame(kind: .command)
        table[number].generation &+= 1
        table[number].offset = again.copyItem(of: table[number], number: number)
        table[number].frame = again
        table.send(again, in: &session, over: 6)
        let second = try items(of: again)
        #expect(second.map(\.body) == [first.body])
        #expect(table.answer(first.correlation, over: 6) == nil)
        #expect(table.answer(second[0].correlation, over: 6)?.correlation == 1)
        #expect(session?.allocateSerial().serial == 3)
    }

    @Test("The buffer of a completed frame is not reused while another reference to it exists")
    mutating func recycling() throws {
        func address(_ buffer: ByteBuffer) -> UnsafeRawPointer? { buffer.withUnsafeReadableBytes(\.baseAddress) }
        var held: ByteBuffer?
        do {
            let frame = try submit([100])
            var session: ClientSession? = ClientSession(id: 9)
            table.send(frame, in: &session, over: 4)
            for item in try items(of: frame) { #expect(table.answer(item.correlation, over: 4) != nil) }
            held = frame.buffer
        }
        let kept = try #require(held)
        let bytes = Array(kept.readableBytesView)
        let frame = try submit([100])
        #expect(address(frame.buffer) != address(kept))
        #expect(Array(kept.readableBytesView) == bytes)
    }
}
