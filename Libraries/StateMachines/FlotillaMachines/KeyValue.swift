import FlotillaMachine
import FlotillaMemory
import FlotillaWire
import NIOCore

/// A state machine that stores values under sorted byte keys.
///
/// The values remain in the Raft log. Only the keys are kept in memory, each with the log index of the command that
/// stored its value. A snapshot lists these indexes as live, so log compaction retains the commands.
///
/// A key's index increases with every put, so the index also serves as a version number. Pass the index as `ifIndex` in
/// a put to avoid overwriting another client's update.
public struct KeyValue: StateMachine {
    /// The name under which nodes register this state machine: `kv`.
    public static var registryName: String { "kv" }

    var pairs = KeyTree()
    /// Whether the restore in progress has read the snapshot's final chunk.
    var isRestored = false

    /// Creates an empty key-value store.
    public init() {}

    /// Creates an empty key-value store, ignoring the cluster's settings.
    public init(configuration: MachineConfiguration) {}

    public mutating func apply(_ command: Command, at context: ApplyContext, effects: inout Effects) -> Reply {
        switch command {
        case .put(let key, let value, ifIndex: nil):
            if let refusal = Self.refusal(of: key) { return refusal }
            store(key, value, at: context.index)
        case .put(let key, let value, ifIndex: let expected?):
            if let refusal = Self.refusal(of: key) { return refusal }
            let current = pairs.pair(for: key)?.place.index
            guard (current ?? .zero) == expected else { return .conflict(current: current) }
            store(key, value, at: context.index)
        case .delete(let key):
            if let refusal = Self.refusal(of: key) { return refusal }
            return pairs.remove(key) ? .deleted : .notFound
        }
        return .stored
    }

    public static func recognizesEncoded(_ command: UnsafeRawBufferPointer) -> Bool {
        Command.plainPut(in: command) != nil
    }

    /// Applies an unconditional put, the most common command, directly from its log entry without decoding a copy.
    ///
    /// - Returns: `nil` for any other command and for an invalid key. The node then decodes and applies the command
    ///   normally.
    public mutating func applyEncoded(
        _ command: UnsafeRawBufferPointer, at context: ApplyContext, effects: inout Effects
    ) -> Reply? {
        guard let (key, valueLength) = Command.plainPut(in: command), (1...Limits.keyBytes).contains(key.count) else {
            return nil
        }
        pairs.put(ValuePlace(index: context.index, length: valueLength), for: key)
        return .stored
    }

    /// Answers a query whose result contains no values.
    ///
    /// - Precondition: The query does not need to read the Raft log. Use `lookUp(_:at:)` for any query that may return
    ///   a value.
    public func answer(_ query: Query, at context: QueryContext) -> Answer {
        guard case .answer(let answer) = lookUp(query, at: context) else {
            preconditionFailure("the values of a key-value machine are in the log")
        }
        return answer
    }

    public var overview: [NamedValue] {
        [NamedValue("keys", UInt64(pairs.count)), NamedValue("keys_and_values_bytes", UInt64(pairs.byteCount))]
    }

    /// The estimated disk space of the live data, in bytes.
    ///
    /// Each key is counted twice, because it is stored both in the snapshot and, with its value, in the Raft log.
    public var estimatedLiveBytes: Int? { pairs.byteCount + pairs.keyByteCount + pairs.count * Self.bytesAroundPair }

    /// The estimated memory use in bytes, including each key's allocation and its slot in a possibly half-empty leaf.
    public var estimatedMemoryBytes: Int? { pairs.keyByteCount + pairs.count * 112 }

    /// Returns `true` for a put, the only command that can increase the size of the state.
    public func mayGrow(_ command: Command) -> Bool { if case .put = command { true } else { false } }

    /// The disk overhead per key: its metadata in the snapshot plus the overhead of its log entry in a segment.
    private static let bytesAroundPair = 112

    private mutating func store(_ key: Key, _ value: ByteBuffer, at index: LogIndex) {
        // The conversion cannot trap, because the length of a `ByteBuffer` always fits into 32 bits.
        let place = ValuePlace(index: index, length: UInt32(value.readableBytes))
        key.bytes.withUnsafeBytes { pairs.put(place, for: $0) }
    }

    private static func refusal(of key: Key) -> Reply? {
        if key.bytes.isEmpty { return .refused("the key is empty") }
        guard key.bytes.count > Limits.keyBytes else { return nil }
        return .refused("the key has \(key.bytes.count) bytes, the limit is \(Limits.keyBytes)")
    }
}

extension KeyValue: MachineWithHotMemory {
    package var memory: [MemoryRange] {
        let root = pairs.root
        let below = root.isLeaf ? MemoryRange(of: root.places) : MemoryRange(of: root.children)
        return [MemoryRange(of: root, bytes: 72), root.row.memory, below]
    }
}
