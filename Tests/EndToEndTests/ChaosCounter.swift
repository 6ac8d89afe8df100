import FlotillaClient
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore
import Synchronization

/// Increments and checks one counter cluster while nodes are killed. Unlike those of a key-value cluster, a counter's
/// snapshots refer to no log entries.
final class ChaosCounter: Sendable {
    private struct Book {
        var acknowledged: Int64 = 0
        /// The number of additions that may or may not have been applied, including the addition in flight.
        var unknown: Int64 = 0
        /// The highest sum that was seen.
        var seen: Int64 = 0
    }

    let name: String
    private let counter: ClusterClient<Counter>
    private let annotation: ByteBuffer
    private let book = Mutex(Book())

    init(_ client: FlotillaClient, name: String, valueBytes: Int) throws {
        self.name = name
        annotation = ByteBuffer(repeating: 7, count: valueBytes)
        counter = client.cluster(try ClusterName(name), of: Counter.self)
    }

    /// Increments the counter, and checks that the returned sum is plausible.
    func write(_ tally: ChaosTally) async {
        let floor = book.withLock { book in
            book.unknown += 1
            return max(book.acknowledged, book.seen)
        }
        let command = Counter.Command(amount: 1, annotation: annotation)
        guard let sum = await tally.command(name, { try await self.counter.process(command).reply }) else { return }
        let most = book.withLock { book in
            book.unknown -= 1
            book.acknowledged += 1
            book.seen = max(book.seen, sum)
            return book.acknowledged + book.unknown
        }
        if sum <= floor || sum > most { tally.violation("\(name): the sum \(sum) after \(floor), at most \(most)") }
    }

    /// Reads the sum, and checks that it is consistent with the acknowledged and unknown additions.
    func read(_ tally: ChaosTally) async {
        let floor = book.withLock { max($0.acknowledged, $0.seen) }
        guard let sum = await tally.query(name, { try await self.counter.query(Nothing(), consistency: .consistent) })
        else { return }
        let most = book.withLock { book in
            book.seen = max(book.seen, sum)
            return book.acknowledged + book.unknown
        }
        if sum < floor || sum > most { tally.violation("\(name): \(sum) was read, \(floor) to \(most) is right") }
    }

    /// Checks the final sum after all writers have stopped. A read without a response is a violation too.
    func verify(_ tally: ChaosTally) async {
        let reads = tally.result.reads
        await read(tally)
        if tally.result.reads == reads { tally.violation("\(name): no answer") }
    }
}
