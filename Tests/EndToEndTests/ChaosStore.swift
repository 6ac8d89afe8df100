import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore
import Synchronization

/// Writes to and reads from one key-value cluster while nodes are killed, and checks the results.
///
/// One key is overwritten continuously. Other keys are put once and deleted much later, so their values must survive
/// snapshots and compactions. Only one write is in flight at a time, so the order of the puts is known.
final class ChaosStore: Sendable {
    private struct Book {
        /// The sequence number of the latest write.
        var number = 0
        /// The sequence number of the last acknowledged put of the overwritten key, and the numbers of later puts with
        /// an unknown outcome.
        var acknowledged = 0
        var unknown: [Int] = []
        /// The highest sequence number that a read of the overwritten key has returned.
        var seen = 0
        /// The numbers of the long-lived keys that must exist, oldest first, and of recently deleted keys that must not
        /// exist.
        var kept: [Int] = []
        var deleted: [Int] = []
    }

    let name: String
    private let store: ClusterClient<KeyValue>
    private let valueBytes: Int
    /// The padding bytes of values. Each value's sequence number determines the offset at which its padding starts.
    private let filling: ByteBuffer
    private let book = Mutex(Book())
    /// The number of long-lived keys to keep before the oldest is deleted.
    private static let keptKeys = 32

    init(_ client: FlotillaClient, name: String, valueBytes: Int) throws {
        self.name = name
        self.valueBytes = valueBytes
        filling = ByteBuffer(bytes: (0..<valueBytes + 256).map { UInt8(truncatingIfNeeded: $0) })
        store = client.cluster(try ClusterName(name), of: KeyValue.self)
    }

    private static let overwritten = KeyValue.Key("overwritten")

    private static func key(_ number: Int) -> KeyValue.Key { KeyValue.Key("kept-\(number)") }

    /// Returns the value for the put with the given sequence number. The value is deterministic, so a read can check
    /// every byte.
    private func value(_ number: Int) -> ByteBuffer {
        var buffer = ByteBuffer(string: "\(number) ")
        let length = max(0, valueBytes - buffer.readableBytes)
        if let bytes = filling.getSlice(at: number &* 31 % 256, length: length) { buffer.writeImmutableBuffer(bytes) }
        return buffer
    }

    // MARK: Writing

    /// Performs the next write: usually a put of the overwritten key, and sometimes a put or delete of a long-lived
    /// key.
    func write(_ tally: ChaosTally) async {
        let number = book.withLock { book in
            book.number += 1
            return book.number
        }
        if number % 8 == 0 { return await keep(number, tally) }
        if number % 8 == 4, let oldest = popOldest() { return await delete(oldest, tally) }
        switch await tally.command(
            name, { try await self.process(.put(Self.overwritten, self.value(number), ifIndex: nil)) })
        {
        case .stored?:
            book.withLock { book in
                book.acknowledged = number
                book.unknown = []
            }
        case nil: book.withLock { $0.unknown.append(number) }
        case let reply?: tally.violation("\(name): put \(number) was answered with \(reply)")
        }
    }

    private func keep(_ number: Int, _ tally: ChaosTally) async {
        let reply = await tally.command(name) {
            try await self.process(.put(Self.key(number), self.value(number), ifIndex: nil))
        }
        if case .stored = reply { book.withLock { $0.kept.append(number) } }
    }

    private func delete(_ number: Int, _ tally: ChaosTally) async {
        switch await tally.command(name, { try await self.process(.delete(Self.key(number))) }) {
        case .deleted?:
            book.withLock { book in
                book.deleted.append(number)
                book.deleted.removeFirst(max(0, book.deleted.count - Self.keptKeys))
            }
        case nil: break
        case let reply?: tally.violation("\(name): the delete of kept key \(number) was answered with \(reply)")
        }
    }

    /// Removes the oldest surplus key from the expected keys, and returns that key for deletion.
    private func popOldest() -> Int? {
        book.withLock { $0.kept.count > Self.keptKeys ? $0.kept.removeFirst() : nil }
    }

    private func process(_ command: KeyValue.Command) async throws -> KeyValue.Reply {
        try await store.process(command).reply
    }

    // MARK: Reading

    /// Reads the overwritten key and one long-lived key concurrently with the writer, and checks the values.
    func read(_ tally: ChaosTally) async {
        let floor = book.withLock { max($0.acknowledged, $0.seen) }
        guard let found = await find(Self.overwritten, tally) else { return }
        if found < floor { tally.violation("\(name): \(found) was read after \(floor)") }
        let last = book.withLock { book in
            book.seen = max(book.seen, found)
            return book.number
        }
        if found > last { tally.violation("\(name): \(found) was read, \(last) is the last that was put") }
        guard let kept = book.withLock({ $0.kept.randomElement() }), let found = await find(Self.key(kept), tally),
            book.withLock({ $0.kept.contains(kept) })
        else { return }
        if found != kept { tally.violation("\(name): kept key \(kept) was read as \(found)") }
    }

    /// Returns the sequence number of the value under `key`: 0 if the key does not exist, and `nil` if the query failed
    /// or the value is invalid.
    private func find(_ key: KeyValue.Key, _ tally: ChaosTally) async -> Int? {
        guard let answer = await tally.query(name, { try await self.store.query(.get(key), consistency: .consistent) })
        else { return nil }
        guard case .item(let item) = answer else { return 0 }
        let digits = item.value.readableBytesView.prefix { $0 != UInt8(ascii: " ") }
        guard let number = Int(String(decoding: digits, as: UTF8.self)), item.value == value(number) else {
            tally.violation("\(name): the value under \(key) is none that was put")
            return nil
        }
        return number
    }

    /// Checks all keys against the acknowledged writes, after the writer has stopped.
    func verify(_ tally: ChaosTally) async {
        let book = book.withLock { $0 }
        if let found = await find(Self.overwritten, tally) {
            if found != book.acknowledged, !book.unknown.contains(found) {
                tally.violation("\(name): \(found) found, \(book.acknowledged) acknowledged, unknown \(book.unknown)")
            }
            if found < book.seen { tally.violation("\(name): \(found) found, \(book.seen) was read before") }
        } else {
            tally.violation("\(name): no answer")
        }
        for number in book.kept where await find(Self.key(number), tally) != number {
            tally.violation("\(name): kept key \(number) is lost")
        }
        for number in book.deleted where await find(Self.key(number), tally) != 0 {
            tally.violation("\(name): deleted key \(number) is back")
        }
    }

    /// Transfers leadership to the member on `node`, so that later reads are served from that member's files.
    func lead(on node: NodeName) async throws {
        _ = try await eventually("node \(node) leads \(name)") { () -> Bool? in
            do { try await self.store.transferLeadership(to: node) } catch let error as FlotillaError
                where error.code == .alreadyLeader
            { return true }
            return true
        }
    }
}
