import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import Foundation
import NIOCore

/// Prints the time that a queue's state machine needs for each operation, in microseconds, with backlogs of several
/// sizes and shapes. Half of each backlog is delayed.
@main struct Queues {
    private static let repetitions: UInt64 = 5_000
    private static let session: UInt64 = 1

    private let groups: UInt64
    private let size: UInt64
    private let body = ByteBuffer(repeating: 120, count: 256)
    private var queue = Queue()
    private var context = ApplyContext(index: 1, term: 1, time: LeaderTime(nanosecondsSince1970: 1), machineVersion: 4)
    private var results: [(name: String, microseconds: Double)] = []

    static func main() {
        let shapes: [(name: String, groups: UInt64, consumers: UInt64)] = [
            ("plain", 0, 0), ("10,000 groups", 10_000, 0), ("10,000 consumers", 0, 10_000),
        ]
        let columns = shapes.flatMap { shape in
            [100_000, 1_000_000].map { (size: UInt64) in
                var benchmark = Queues(size: size, groups: shape.groups, consumers: shape.consumers)
                benchmark.measureAll()
                return benchmark.results
            }
        }
        func line(_ name: String, _ cells: [String], width: Int) {
            let cells = cells.map { String(repeating: " ", count: width - $0.count) + $0 }
            print(name.padding(toLength: 28, withPad: " ", startingAt: 0) + cells.joined())
        }
        line("", shapes.map(\.name), width: 22)
        line("messages", shapes.flatMap { _ in ["100,000", "1,000,000"] }, width: 11)
        for (row, result) in columns[0].enumerated() {
            line(result.name, columns.map { String(format: "%.2f", $0[row].microseconds) }, width: 11)
        }
    }

    private init(size: UInt64, groups: UInt64, consumers: UInt64) {
        (self.size, self.groups) = (size, groups)
        run(.changeLimits(Queue.LimitChanges(messagesMax: 1 << 30, bytesMax: 1 << 40)))
        for number in 0..<size { add(number, delay: number < size / 2 ? 0 : Self.randomDelay) }
        // Each of these consumers holds one message, and has no capacity for another.
        for number in 0..<consumers { run(.subscribe(prefetch: 1), by: number + 2) }
    }

    private static var randomDelay: UInt64 { .random(in: 3_600_000...360_000_000) }

    private mutating func measureAll() {
        let (middle, session) = (size * 3 / 10, Self.session)
        measure("enqueue") { $0.add($1) }
        measure("enqueue with a key") { $0.add($1, key: ByteBuffer(integer: $1 &* 0x9E37_79B9_7F4A_7C15)) }
        measure("enqueue with a random delay") { $0.add($1, delay: Self.randomDelay) }
        var receipts: [Queue.Receipt] = []
        measure("take") { benchmark, _ in
            if case .taken(let taken, _) = benchmark.run(.take(count: 1, milliseconds: Self.randomDelay)) {
                receipts += taken
            }
        }
        precondition(receipts.count == Self.repetitions, "every take must return a message")
        measure("hide") { $0.run(.hide([Queue.Hiding(receipts[Int($1)], milliseconds: Self.randomDelay)])) }
        measure("remove") { $0.run(.remove([Queue.Removal(id: receipts[Int($1)].id)])) }
        measure("reject in the middle") { $0.change(.reject([middle + $1])) }
        measure("revive") { $0.change(.revive([middle + $1])) }
        measure("settle in the middle") { $0.change(.settle([middle + $1])) }
        for number in 0..<Self.repetitions { change(.reject([middle + Self.repetitions + number])) }
        measure("drop") { $0.change(.drop([middle + Self.repetitions + $1])) }
        measure("subscribe and leave") { benchmark, _ in
            benchmark.run(.consume(prefetch: 1, working: 0), by: session)
            benchmark.run(.leave(working: 0), by: session)
        }
        // Without groups, the oldest messages are delivered next. With groups, they are the first of their groups.
        let next = (receipts.last?.id ?? 0) + 1
        run(.subscribe(prefetch: 1), by: session)
        measure("retry and deliver") { $0.change(.retryLater([next + $1], milliseconds: 1 + $1), by: session) }
        run(.unsubscribe, by: session)
        measure("end a delay") { benchmark, _ in
            var effects = Effects()
            benchmark.context.time = benchmark.context.time.advanced(by: .milliseconds(1))
            benchmark.queue.handle(.timeout("due"), at: benchmark.context, effects: &effects)
        }
        run(.subscribe(prefetch: 1), by: session)
        measure("settle and deliver") { $0.change(.settle([next + $1]), by: session) }
        let reading = QueryContext(index: context.index, term: 1, machineVersion: 4)
        measure("status") { benchmark, _ in _ = benchmark.queue.lookUp(.status, at: reading) }
        measure("list ten messages") {
            _ = $0.queue.lookUp(.delayed(after: $0.size * 3 / 4 + $1, limit: 10), at: reading)
        }
        let time = ContinuousClock().measure { run(.purge([.ready, .delayed, .held])) }
        results.append(("purge, for each message", time / .microseconds(10_000)))
    }

    private mutating func measure(_ name: String, _ operation: (inout Self, UInt64) -> Void) {
        let time = ContinuousClock().measure { for number in 0..<Self.repetitions { operation(&self, number) } }
        results.append((name, time / .microseconds(Self.repetitions)))
    }

    private mutating func add(_ number: UInt64, key: ByteBuffer? = nil, delay: UInt64 = 0) {
        let group = groups == 0 ? nil : "customer-\(number % groups)"
        run(.add([Queue.Submission(body, key: key, group: group, delayMilliseconds: delay)]))
    }

    private mutating func change(_ command: Queue.Command, by session: UInt64? = nil) {
        let reply = run(command, by: session)
        precondition(reply == .done(count: 1), "\(command) has changed no message")
    }

    @discardableResult
    private mutating func run(_ command: Queue.Command, by session: UInt64? = nil) -> Queue.Reply {
        var effects = Effects()
        (context.index, context.session) = (context.index.next, session.map { SessionID($0) })
        return queue.apply(command, at: context, effects: &effects)
    }
}
