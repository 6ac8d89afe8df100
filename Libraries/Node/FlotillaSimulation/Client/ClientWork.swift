import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// A command or query that a simulated client sends to a cluster.
package enum ClientWork: Equatable, Sendable {
    /// Stores a unique value under a key. If `ifIndex` is set, the command succeeds only if the current value was
    /// stored at that log index.
    case put(key: Int, value: UInt64, ifIndex: UInt64?)
    case get(key: Int)
    case delete(key: Int)
    /// Adds `amount` to the cluster's counter. `mark` makes each command's bytes unique.
    case add(amount: Int64, mark: UInt64)
    case total
    /// Appends a unique number to the list of a key.
    case append(key: Int, element: UInt64)
    case read(key: Int)

    /// Whether the operation is a query, which only reads and therefore adds no log entry.
    package var isQuery: Bool {
        switch self {
        case .get, .total, .read: true
        case .put, .delete, .add, .append: false
        }
    }

    /// Appends the command or query to `buffer`, encoded as the state machine expects.
    func encode(into buffer: inout ByteBuffer) {
        switch self {
        case .put(let key, let value, let ifIndex):
            var bytes = ByteBuffer()
            bytes.writeLittle(value)
            // Pad values to varying lengths, so that batches and frames end at arbitrary offsets and some span several
            // disk sectors.
            bytes.writeRepeatingByte(0x2e, count: Int(value % 7) * (value % 5 == 0 ? 280 : 40))
            KeyValue.Command.put(Self.key(key), bytes, ifIndex: ifIndex.map { LogIndex($0) }).encode(into: &buffer)
        case .get(let key): KeyValue.Query.get(Self.key(key)).encode(into: &buffer)
        case .delete(let key): KeyValue.Command.delete(Self.key(key)).encode(into: &buffer)
        case .add(let amount, let mark):
            var annotation = ByteBuffer()
            annotation.writeLittle(mark)
            Counter.Command(amount: amount, annotation: annotation).encode(into: &buffer)
        case .total: break
        case .append(let key, let element):
            AppendList.Command(key: UInt64(key), element: element).encode(into: &buffer)
        case .read(let key): AppendList.Query(key: UInt64(key)).encode(into: &buffer)
        }
    }

    private static func key(_ number: Int) -> KeyValue.Key { KeyValue.Key("key\(number)") }

    /// Decodes the state machine's response to this command or query.
    func answer(in bytes: ByteBuffer, index: LogIndex) throws(WireError) -> ClientAnswer {
        var reader = WireReader(bytes)
        switch self {
        case .put, .delete: return try Self.answer(KeyValue.Reply(from: &reader), index: index)
        case .get: return try Self.answer(KeyValue.Answer(from: &reader))
        case .add, .append, .total: return .number(try Int64(from: &reader))
        case .read: return .list(try AppendList.Answer(from: &reader).elements)
        }
    }

    private static func answer(_ reply: KeyValue.Reply, index: LogIndex) throws(WireError) -> ClientAnswer {
        switch reply {
        case .stored: return .stored(index: index.rawValue)
        case .deleted: return .deleted
        case .notFound: return .absent
        case .conflict(let current): return .conflict(current: current?.rawValue)
        case .refused(let reason): throw WireError(.malformed, reason)
        }
    }

    private static func answer(_ answer: KeyValue.Answer) throws(WireError) -> ClientAnswer {
        switch answer {
        case .item(let item):
            var reader = WireReader(item.value)
            return .item(value: try reader.integer(), index: item.index.rawValue)
        case .notFound: return .absent
        case .page, .count: throw WireError(.malformed, "another answer than was asked for")
        }
    }
}

extension ClientWork: CustomStringConvertible {
    /// A short description of the command or query.
    package var description: String {
        switch self {
        case .put(let key, let value, nil): "put key\(key)=\(value)"
        case .put(let key, let value, let index?): "put key\(key)=\(value) if \(index)"
        case .get(let key): "get key\(key)"
        case .delete(let key): "delete key\(key)"
        case .add(let amount, _): "add \(amount)"
        case .total: "total"
        case .append(let key, let element): "append \(element) to \(key)"
        case .read(let key): "read \(key)"
        }
    }
}

/// A cluster's decoded response to a `ClientWork` command or query.
package enum ClientAnswer: Equatable, Sendable {
    case stored(index: UInt64)
    case conflict(current: UInt64?)
    case deleted
    case absent
    case item(value: UInt64, index: UInt64)
    case number(Int64)
    case list([UInt64])
}

extension ClientAnswer: CustomStringConvertible {
    /// A short description of the response. A list may have thousands of elements, so only its length and last element
    /// are shown.
    package var description: String {
        switch self {
        case .stored(let index): "stored at \(index)"
        case .conflict(let current): "conflict with \(current.map { "\($0)" } ?? "nothing")"
        case .deleted: "deleted"
        case .absent: "absent"
        case .item(let value, let index): "\(value) stored at \(index)"
        case .number(let number): "\(number)"
        case .list(let elements): "\(elements.count) elements, the last \(elements.last.map { "\($0)" } ?? "none")"
        }
    }
}
