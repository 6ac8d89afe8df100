import FlotillaMachine
import FlotillaWire
import NIOCore

/// Keys with values, sorted by the bytes of the keys.
///
/// The values stay in the log. Memory has only the keys, each with the index of the command that has put its value. A
/// snapshot lists these indexes as live, so compaction keeps the commands.
///
/// The index of a key also works as its version, since it only rises: a client that puts with `ifIndex` overwrites
/// nobody else's update.
public struct KeyValue: StateMachine {
    public static var registryName: String { "kv" }

    var pairs = KeyTree()
    /// Whether the last piece of a snapshot was restored.
    var isRestored = false

    /// A machine without keys.
    public init() {}

    /// A machine without keys. The settings are ignored.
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

    /// Handles puts without a condition, which most commands are. The key is used where it is in the log, without a
    /// copy.
    public mutating func applyEncoded(
        _ command: UnsafeRawBufferPointer, at context: ApplyContext, effects: inout Effects
    ) -> Reply? {
        guard let (key, valueLength) = Command.plainPut(in: command), (1...Limits.keyBytes).contains(key.count) else {
            return nil
        }
        pairs.put(ValuePlace(index: context.index, length: valueLength), for: key)
        return .stored
    }

    /// Answers queries that need nothing from the log. Use `lookUp` for all others.
    public func answer(_ query: Query, at context: QueryContext) -> Answer {
        guard case .answer(let answer) = lookUp(query, at: context) else {
            preconditionFailure("the values of a key-value machine are in the log")
        }
        return answer
    }

    public var overview: [NamedValue] {
        [NamedValue("keys", UInt64(pairs.count)), NamedValue("keys_and_values_bytes", UInt64(pairs.byteCount))]
    }

    /// A key is in the snapshot, and with its value in the log.
    public var estimatedLiveBytes: Int? { pairs.byteCount + pairs.keyByteCount + pairs.count * Self.bytesAroundPair }

    /// Each key has an allocation, and a place in a leaf that may be half empty.
    public var estimatedMemoryBytes: Int? { pairs.keyByteCount + pairs.count * 112 }

    /// Puts do.
    public func mayGrow(_ command: Command) -> Bool { if case .put = command { true } else { false } }

    /// The rest of a key in the snapshot, and of its entry in a segment.
    private static let bytesAroundPair = 112

    private mutating func store(_ key: Key, _ value: ByteBuffer, at index: LogIndex) {
        // The length of a buffer fits into 32 bits.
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
