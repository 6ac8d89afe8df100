import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

/// Tests that a queue stays compatible with the commands, snapshots and behaviour of state machine version 0.
@Suite struct QueueVersionTests {
    /// Snapshots that nodes of release 0.1 wrote, as hexadecimal chunks. The queues have a delivery limit of 1.
    private static let released = [
        // Message 1 is a dead letter, messages 2 and 3 were settled, and session 31 holds messages 4 and 5.
        [
            "01050000000000000000000000010000001f000000000000000400000001000000020000006b310200000000000000",
            "020300000001000000000000000100000000000000010000000000000000040000006465616404000000000000000100000000000000"
                + "001f0000000000000005000000776169747305000000000000000100000000000000001f000000000000000400000068656c64",
        ],
        // Messages 1 to 4 are dead letters, message 2 was revived once before, and message 5 is ready.
        [
            "010500000000000000000000000000000002000000020000006b310200000000000000020000006b320500000000000000",
            "0205000000010000000000000001000000000000000100000000000000000400000064656164020000000000000002000000010000000100"
                + "000000000000000700000072657669766564030000000000000001000000000000000100000000000000000400000068656c6404"
                + "000000000000000100000000000000010000000000000000010000003405000000000000000000000000000000000000000000000000"
                + "050000007761697473",
        ],
    ]

    private func bytes(_ digits: String) -> ByteBuffer {
        var buffer = ByteBuffer()
        var rest = digits[...]
        while let byte = UInt8(rest.prefix(2), radix: 16) {
            buffer.writeInteger(byte)
            rest = rest.dropFirst(2)
        }
        return buffer
    }

    private func queue(_ released: [String]) throws -> QueueTests.Rig {
        var rig = try QueueTests.Rig { $0.deliveriesMax = 1 }
        for piece in released { try rig.queue.restore(bytes(piece)) }
        try rig.queue.finishRestore()
        return rig
    }

    @Test func `a queue reads and writes the original snapshot format until it upgrades to version 1`() throws {
        for released in Self.released {
            var rig = try queue(released)
            #expect(try pieces(of: rig.queue.snapshot()) == released.map(bytes))
            rig.tell(.versionChanged(from: 0, to: 1))
            let later = try pieces(of: rig.queue.snapshot())
            #expect(later.map { $0.getInteger(at: 0, as: UInt8.self) } == [3, 4])
            let copy: Queue = try restored(later)
            #expect(try pieces(of: copy.snapshot()) == later)
            var mixed = Queue()
            try mixed.restore(later[0])
            #expect(throws: WireError.self) { try mixed.restore(bytes(released[1])) }
        }
    }

    @Test func `all deliveries to a consumer from version 0 still count after an upgrade`() throws {
        var rig = try queue(Self.released[0])
        rig.tell(.versionChanged(from: 0, to: 1))
        rig.tell(.down(SessionID(31), .ended))
        #expect(rig.page(.dead(after: 0, limit: 9)) == [1, 4, 5])
    }

    @Test func `version 0 decodes commands as the first release did`() throws {
        func read(_ command: Queue.Command, at version: MachineVersion) throws(WireError) -> Queue.Command {
            var reader = WireReader(encoded(command))
            return try Queue.readCommand(from: &reader, at: version)
        }
        #expect(encoded(Queue.Command.subscribe(prefetch: 3)) == bytes("0203000000"))
        #expect(encoded(Queue.Command.consume(prefetch: 3, working: 2)) == bytes("020300000002000000"))
        #expect(try read(.consume(prefetch: 3, working: 2), at: 0) == .subscribe(prefetch: 3))
        #expect(try read(.leave(working: 2), at: 0) == .unsubscribe)
        for command in [
            .enqueueLater(ByteBuffer(), milliseconds: 1), .changeLimits(Queue.LimitChanges(messagesMax: 1)),
        ] as [Queue.Command] {
            #expect(throws: WireError.self) { try read(command, at: 0) }
            #expect(try read(command, at: 1) == command)
        }
        // The first release ignores trailing bytes, so version 0 must accept a truncated `working` field.
        var cut = WireReader(bytes("020300000002"))
        #expect(try Queue.readCommand(from: &cut, at: 0) == .subscribe(prefetch: 3))
    }

    @Test func `changed limits survive a restore, and the other limits come from the cluster's settings`()
        throws
    {
        var rig = try QueueTests.Rig {
            $0.deliveriesMax = 7
            $0.messagesMax = 1
        }
        rig.tell(.versionChanged(from: 0, to: 1))
        rig.enqueue("a", "b")
        #expect(rig.run(.changeLimits(Queue.LimitChanges(messagesMax: 2))) == .done(count: 1))
        #expect(rig.run(.enqueue(ByteBuffer(string: "b"))) == .enqueued(id: 2, isNew: true))
        var wanted = Queue.Settings()
        (wanted.deliveriesMax, wanted.messagesMax) = (7, 2)
        #expect(rig.queue.settings == wanted)
        // Restore into a queue with the default settings, which must supply the limits that were never changed.
        let copy: Queue = try restored(pieces(of: rig.queue.snapshot()))
        (wanted.deliveriesMax, wanted.bytesMax) = (20, 256 << 20)
        #expect(copy.settings == wanted)
        #expect(copy.overview.contains(NamedValue("queue_messages_max", 2)))
        for (messages, bytes) in [(1 << 40, 1), (1, 1 << 50)] {
            let limits = Queue.LimitChanges(messagesMax: messages, bytesMax: bytes)
            #expect(throws: WireError.self) { try Queue.LimitChanges(wholePiece: encoded(limits)) }
        }
    }
}
