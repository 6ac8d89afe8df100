import FlotillaMachine
import FlotillaWire
import NIOCore
import Testing

@testable import FlotillaMachines

/// Tests that equal states produce identical snapshots, which members compare to detect divergence. A snapshot must not
/// depend on whether a member applied all commands or was restored from an earlier snapshot.
@Suite struct ComparableSnapshotTests {
    /// Applies the same random commands to two state machines, and returns whether their final snapshots are equal. One
    /// state machine is occasionally restored from its own snapshot.
    private func areEqual<Machine: StateMachine>(
        _ type: Machine.Type, seed: UInt64, steps: Int = 3_000, version: MachineVersion = 0,
        _ draw: (inout SeededGenerator, Int) -> Machine.Command
    ) throws -> Bool {
        #expect(Machine.hasComparableSnapshots)
        var generator = SeededGenerator(seed: seed)
        var steady = try Machine(configuration: MachineConfiguration(cluster: ClusterName("test")))
        if version > 0 {
            var effects = Effects()
            let context = ApplyContext(
                index: 0, term: 1, time: LeaderTime(nanosecondsSince1970: 1), machineVersion: version)
            try steady.handle(.versionChanged(from: 0, to: version), at: context, effects: &effects)
        }
        var moved = steady
        for step in 1...steps {
            let command = draw(&generator, step)
            let context = ApplyContext(
                index: LogIndex(UInt64(step)), term: 1, time: LeaderTime(nanosecondsSince1970: 1),
                machineVersion: version,
                session: SessionID(.random(in: 1...4, using: &generator)))
            for turn in 0...1 {
                var effects = Effects()
                if turn == 0 {
                    _ = try steady.apply(command, at: context, effects: &effects)
                } else {
                    _ = try moved.apply(command, at: context, effects: &effects)
                }
            }
            if Int.random(in: 0..<300, using: &generator) == 0 { moved = try restored(pieces(of: moved.snapshot())) }
        }
        return try pieces(of: steady.snapshot()) == pieces(of: moved.snapshot())
    }

    @Test(arguments: 1...5 as ClosedRange<UInt64>)
    func `a key-value snapshot does not depend on intermediate restores`(seed: UInt64) throws {
        #expect(
            try areEqual(KeyValue.self, seed: seed) { generator, step in
                let key = KeyValue.Key("key \(Int.random(in: 0..<700, using: &generator))")
                return Bool.random(using: &generator)
                    ? .delete(key) : .put(key, ByteBuffer(string: "value \(step)"), ifIndex: nil)
            })
    }

    @Test func `a key-value snapshot does not depend on the order in which keys were inserted`() throws {
        // Insert the keys in ascending, descending and random order, which produces B+ trees of different shapes.
        let places = (1...2_000).map { (key: KeyValue.Key("key \(10_000 + $0)"), index: LogIndex(UInt64($0))) }
        let all = try [places, places.reversed(), places.shuffled()].map { order in
            var machine = KeyValue()
            var effects = Effects()
            for (key, index) in order {
                let context = ApplyContext(
                    index: index, term: 1, time: LeaderTime(nanosecondsSince1970: 1), machineVersion: 0)
                _ = machine.apply(.put(key, ByteBuffer(), ifIndex: nil), at: context, effects: &effects)
            }
            return try pieces(of: machine.snapshot())
        }
        #expect(all[0] == all[1] && all[1] == all[2])
    }

    @Test func `a counter snapshot does not depend on intermediate restores`() throws {
        #expect(
            try areEqual(Counter.self, seed: 1, steps: 500) { generator, _ in
                Counter.Command(amount: .random(in: -9...9, using: &generator))
            })
    }

    @Test(arguments: 1...5 as ClosedRange<UInt64>)
    func `a queue snapshot does not depend on intermediate restores`(seed: UInt64) throws {
        #expect(
            try areEqual(Queue.self, seed: seed) { generator, step in
                let some = (0..<3).map { _ in UInt64.random(in: 1...UInt64(step), using: &generator) }
                let key = ByteBuffer(string: "key \(step % 50)")
                return switch Int.random(in: 0..<12, using: &generator) {
                case 0..<6: .enqueue(ByteBuffer(string: "message \(step)"), key: step % 3 == 0 ? key : nil)
                case 6: .subscribe(prefetch: .random(in: 1...5, using: &generator))
                case 7: .unsubscribe
                case 8: .giveBack(some)
                case 9: .reject(some)
                case 10: .revive(some)
                default: .settle(some)
                }
            })
    }

    @Test(arguments: 1...5 as ClosedRange<UInt64>)
    func `a version 1 queue snapshot does not depend on intermediate restores`(seed: UInt64) throws {
        #expect(
            try areEqual(Queue.self, seed: seed, version: 1) { generator, step in
                let some = (0..<3).map { _ in UInt64.random(in: 1...UInt64(step), using: &generator) }
                let body = ByteBuffer(string: "message \(step)")
                return switch Int.random(in: 0..<14, using: &generator) {
                case 0..<4: .enqueue(body)
                case 4..<6: .enqueueLater(body, milliseconds: .random(in: 0...3, using: &generator))
                case 6: .subscribe(prefetch: .random(in: 1...5, using: &generator))
                case 7..<9: .consume(prefetch: 5, working: .random(in: 0...5, using: &generator))
                case 9: .leave(working: .random(in: 0...2, using: &generator))
                case 10: .changeLimits(Queue.LimitChanges(deliveriesMax: .random(in: 1...9, using: &generator)))
                case 11: .giveBack(some)
                case 12: .revive(some)
                default: .settle(some)
                }
            })
    }
}
