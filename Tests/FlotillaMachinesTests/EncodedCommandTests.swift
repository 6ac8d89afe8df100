import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Testing

/// `applyEncoded` must do exactly what `readCommand` and `apply` do.
@Suite struct EncodedCommandTests {
    private func pieces(_ machine: some StateMachine) throws -> [ByteBuffer] {
        let snapshot = try #require(machine.snapshot())
        var pieces: [ByteBuffer] = []
        while let piece = try snapshot.next() { pieces.append(piece) }
        return pieces
    }

    /// Applies each command through `applyEncoded` and through `readCommand` and `apply`, and expects equal replies and
    /// states.
    ///
    /// - Returns: The number of commands that `applyEncoded` handled.
    private func compare<Machine: StateMachine>(_ machine: Machine, _ commands: [ByteBuffer]) throws -> Int
    where Machine.Reply: Equatable {
        var (direct, usual, taken) = (machine, machine, 0)
        for (position, bytes) in commands.enumerated() {
            let context = ApplyContext(
                index: LogIndex(UInt64(position) + 1), term: 1, time: LeaderTime(nanosecondsSince1970: 0),
                machineVersion: 0)
            var effects = Effects()
            let reply = bytes.withUnsafeReadableBytes { direct.applyEncoded($0, at: context, effects: &effects) }
            var reader = WireReader(bytes)
            // `applyEncoded` must not accept bytes that `readCommand` rejects. The `#require` below checks this.
            let command = try? Machine.readCommand(from: &reader, at: 0)
            guard let reply else {
                if let command { _ = try direct.apply(command, at: context, effects: &effects) }
                if let command { _ = try usual.apply(command, at: context, effects: &effects) }
                continue
            }
            taken += 1
            #expect(try usual.apply(try #require(command), at: context, effects: &effects) == reply, "\(bytes)")
        }
        #expect(try pieces(direct) == pieces(usual))
        return taken
    }

    @Test func `applyEncoded matches apply for the key-value state machine`() throws {
        var draws = SeededGenerator(seed: 4)
        var commands: [ByteBuffer] = []
        for _ in 0..<4_000 {
            let key = KeyValue.Key([UInt8](repeating: UInt8.random(in: 0...9, using: &draws), count: draws.pick(0...3)))
            let value = ByteBuffer(repeating: 7, count: draws.pick(0...40))
            let command: KeyValue.Command =
                switch draws.pick(0...9) {
                case 0: .delete(key)
                case 1: .put(key, value, ifIndex: LogIndex(UInt64(draws.pick(0...3))))
                default: .put(key, value, ifIndex: nil)
                }
            var bytes = ByteBuffer()
            command.encode(into: &bytes)
            // Simulate a faulty client by sometimes truncating, extending or corrupting the command.
            switch draws.pick(0...9) {
            case 0: bytes.moveWriterIndex(to: draws.pick(0...bytes.writerIndex))
            case 1: bytes.writeRepeatingByte(1, count: draws.pick(1...9))
            case 2:
                bytes.setInteger(UInt8.random(in: 0...255, using: &draws), at: draws.pick(0...bytes.writerIndex - 1))
            default: break
            }
            commands.append(bytes)
        }
        let longest = KeyValue.Command.put(
            KeyValue.Key([UInt8](repeating: 1, count: Limits.keyBytes + 1)), ByteBuffer(), ifIndex: nil)
        commands.append(encoded(longest))
        #expect(try compare(KeyValue(), commands) > 1_500)
    }

    @Test func `applyEncoded matches apply for the counter`() throws {
        let commands = (0..<20).map { length in
            length < 8
                ? ByteBuffer(repeating: 1, count: length)
                : encoded(
                    Counter.Command(amount: Int64(length) * -7, annotation: ByteBuffer(repeating: 2, count: length)))
        }
        #expect(try compare(Counter(), commands) == 12)
    }
}

extension SeededGenerator {
    fileprivate mutating func pick(_ range: ClosedRange<Int>) -> Int { Int.random(in: range, using: &self) }
}
