import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// The number of commands in one frame, and in one record of the write-ahead log.
let batchSize = 64

/// The fixed 256-byte value that the benchmarks use as their payload.
let value = ByteBuffer(bytes: (0..<256).map { UInt8(truncatingIfNeeded: $0 &* 31) })

/// The keys that the benchmarks' `put` commands write.
let keys = (0..<1_000).map { KeyValue.Key("bench/\($0)") }

/// Encodes command bodies, in the format that clients send and that the Raft log stores.
struct Commands {
    /// The ID of the commands' session, or `nil` for commands without a session.
    var session: UInt64?
    private var serial: UInt64 = 0

    /// The number of commands that the simulated client has in flight.
    private let inFlight: UInt64

    init(session: UInt64? = nil, inFlight: Int = batchSize) {
        self.session = session
        self.inFlight = UInt64(inFlight)
    }

    private mutating func prefix() -> CommandPrefix {
        guard let session else { return CommandPrefix() }
        serial += 1
        let lowest = serial > inFlight ? serial - inFlight : 1
        return CommandPrefix(
            session: CommandPrefix.Session(id: session, serial: serial, lowestOpenSerial: lowest))
    }

    mutating func put(_ number: Int, into buffer: inout ByteBuffer) {
        prefix().encode(into: &buffer)
        KeyValue.Command.put(keys[number % keys.count], value, ifIndex: nil).encode(into: &buffer)
    }

    mutating func add(into buffer: inout ByteBuffer) {
        prefix().encode(into: &buffer)
        Counter.Command(amount: 1).encode(into: &buffer)
    }
}

/// A buffer of concatenated encoded log entries with consecutive indexes.
struct EntryRun {
    private(set) var bytes = ByteBuffer()
    private(set) var last = LogIndex.zero

    mutating func append(_ body: ByteBuffer, as kind: EntryKind = .command) {
        last = last.next
        let checksum = body.withUnsafeReadableBytes { Checksum.crc32c($0) }
        let header = EntryHeader(
            kind: kind, bodyLength: UInt32(body.readableBytes), index: last, term: 1, time: last.rawValue,
            bodyChecksum: checksum)
        bytes.writeWithUnsafeMutableBytes(minimumWritableBytes: EntryHeader.byteCount) { room in
            room.baseAddress.map { header.store(to: $0) }
            return EntryHeader.byteCount
        }
        bytes.writeImmutableBuffer(body)
    }

    /// Empties the buffer but keeps its memory. The next entry's index still follows `last`.
    mutating func clear() { bytes.clear() }
}

let entryPieces = [
    Piece(name: "entry-encode") { count in
        var run = EntryRun()
        for first in stride(from: 0, to: count, by: batchSize) {
            run.clear()
            measured { for _ in first..<min(first + batchSize, count) { run.append(value) } }
        }
        check(run.last.rawValue == UInt64(count), "\(run.last) entries")
    },
    Piece(name: "entry-verify") { count in
        var run = EntryRun()
        run.append(value)
        var length = 0
        measured {
            for _ in 0..<count {
                length += must { try run.bytes.withUnsafeReadableBytes { try EntryHeader.verify($0).entryLength } }
            }
        }
        check(length == count * run.bytes.readableBytes, "\(length) bytes")
    },
]
