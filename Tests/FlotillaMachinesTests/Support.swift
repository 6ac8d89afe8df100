import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// A seeded random number generator, which makes failures reproducible.
struct SeededGenerator: RandomNumberGenerator {
    private var state: UInt64

    init(seed: UInt64) { state = seed }

    mutating func next() -> UInt64 {
        // This is the SplitMix64 algorithm.
        state &+= 0x9e37_79b9_7f4a_7c15
        var word = state
        word = (word ^ (word >> 30)) &* 0xbf58_476d_1ce4_e5b9
        word = (word ^ (word >> 27)) &* 0x94d0_49bb_1331_11eb
        return word ^ (word >> 31)
    }
}

/// Drives a `KeyValue` state machine with an in-memory log, like the only member of a cluster.
final class Runner {
    private(set) var machine: KeyValue
    /// The encoded commands, starting at log index 1. A compacted entry is `nil`.
    private(set) var log: [ByteBuffer?] = []
    var index: LogIndex { LogIndex(UInt64(log.count)) }

    init(_ machine: KeyValue = KeyValue(), log: [ByteBuffer?] = []) {
        self.machine = machine
        self.log = log
    }

    /// Creates an independent copy of another runner's state and log.
    init(copyOf other: Runner) {
        machine = other.machine
        log = other.log
    }

    func apply(_ command: KeyValue.Command) -> KeyValue.Reply {
        log.append(encoded(command))
        var effects = Effects()
        let context = ApplyContext(
            index: index, term: 1, time: LeaderTime(nanosecondsSince1970: 0), machineVersion: 0)
        let reply = machine.apply(command, at: context, effects: &effects)
        precondition(effects.list.isEmpty, "a key-value machine wants nothing done")
        return reply
    }

    func put(_ key: String, _ value: String, ifIndex: LogIndex? = nil) -> KeyValue.Reply {
        apply(.put(KeyValue.Key(key), ByteBuffer(string: value), ifIndex: ifIndex))
    }

    func ask(_ query: KeyValue.Query) -> KeyValue.Answer {
        switch lookUp(query) {
        case .answer(let answer): return answer
        case .read(let indexes, let then):
            guard let answer = then(entries(at: indexes)) else { preconditionFailure("the log lacks a value") }
            return answer
        }
    }

    func lookUp(_ query: KeyValue.Query) -> QueryOutcome<KeyValue.Answer> {
        machine.lookUp(query, at: QueryContext(index: index, term: 1, machineVersion: 0))
    }

    /// Reads the commands at `indexes` from the log.
    func entries(at indexes: [LogIndex]) -> ReadEntries {
        ReadEntries(of: indexes, payloads: indexes.map { log[Int($0.rawValue) - 1] })
    }

    /// Compacts the log by removing all entries except those in `live`.
    func cut(keeping live: LiveIndexes) {
        for position in log.indices where !live.contains(LogIndex(UInt64(position + 1))) { log[position] = nil }
    }

    func value(of key: String) -> String? {
        guard case .item(let item) = ask(.get(KeyValue.Key(key))) else { return nil }
        return String(buffer: item.value)
    }

    /// Returns all items whose keys begin with `prefix`, by reading pages of at most `limit` items.
    func listing(prefix: [UInt8], limit: Int) -> [KeyValue.Item] {
        var items: [KeyValue.Item] = []
        while true {
            guard case .page(let page, let more) = ask(.list(prefix: prefix, after: items.last?.key, limit: limit))
            else { return items }
            items += page
            // Also stop at an empty page that claims to have a successor, which would otherwise cause an endless loop.
            if !more || page.isEmpty { return items }
        }
    }
}

func encoded(_ value: some WireCodable) -> ByteBuffer {
    var buffer = ByteBuffer()
    value.encode(into: &buffer)
    return buffer
}

/// Returns all chunks of a snapshot.
func pieces(of snapshot: StateSnapshot?) throws -> [ByteBuffer] {
    var pieces: [ByteBuffer] = []
    while let piece = try snapshot?.next() { pieces.append(piece) }
    return pieces
}

/// Creates a state machine and restores it from snapshot chunks.
func restored<Machine: StateMachine>(_ pieces: [ByteBuffer], as type: Machine.Type = Machine.self) throws -> Machine {
    var machine = try Machine(configuration: MachineConfiguration(cluster: ClusterName("test")))
    for piece in pieces { try machine.restore(piece) }
    try machine.finishRestore()
    return machine
}
