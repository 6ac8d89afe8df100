import FlotillaMachine
import FlotillaWire
import NIOCore

/// A type-erased description of one state machine type, which the test cluster uses to create, restore and inspect
/// instances.
struct MachineCode: Sendable {
    let id: ObjectIdentifier
    let name: String
    let versions: ClosedRange<MachineVersion>
    let cachedFields: Set<String>
    let make: @Sendable () throws -> HostedMachine
    let state: @Sendable (HostedMachine) -> Any?
    /// Decoders for a command and for a reply. Each returns `nil` if the bytes cannot be decoded.
    let command: @Sendable (ByteBuffer, MachineVersion) -> Any?
    let reply: @Sendable (ByteBuffer) -> (any WireCodable)?

    init<Machine: StateMachine>(_ type: Machine.Type, _ configuration: MachineConfiguration) {
        id = ObjectIdentifier(type)
        name = String(describing: type)
        versions = Machine.versions
        cachedFields = Machine.cachedFields
        make = { try MachineHost<Machine>(configuration: configuration) }
        state = { ($0 as? MachineHost<Machine>)?.state }
        command = { bytes, version in
            var reader = WireReader(bytes)
            return try? Machine.readCommand(from: &reader, at: version)
        }
        reply = { bytes in try? Machine.Reply(wholePiece: bytes) as any WireCodable }
    }

    func restore(_ state: StoredState, sessions: SessionTable = SessionTable()) throws -> HostedMachine {
        let machine = try make()
        for piece in sessions.encodedPieces() { try machine.restoreSessions(piece) }
        for piece in state.pieces { try machine.restore(piece) }
        try machine.finishRestore()
        return machine
    }

    /// Describes the command or the event in a log entry, for an error message.
    func describe(_ entry: ByteBuffer, at version: MachineVersion) -> String {
        guard let header = entry.withUnsafeReadableBytes({ $0.baseAddress.flatMap(EntryHeader.loadTrusted) }) else {
            return "an entry"
        }
        let payload = ReadEntries(of: [header.index], entries: [entry])[0]
        if let command = payload.flatMap({ command($0, version) }) { return "the command \(shortText(of: command))" }
        let body = entry.getSlice(at: entry.readerIndex + EntryHeader.byteCount, length: Int(header.bodyLength))
        if let event = body.flatMap({ MachineEvent(header.kind, body: $0) }) { return "the event \(event)" }
        return header.index == 1 ? "init(configuration:)" : "entry \(header.index), at version \(version)"
    }
}

/// A state machine's state, encoded as snapshot chunks.
struct StoredState: Equatable {
    private(set) var pieces: [ByteBuffer] = []

    /// Takes a snapshot of `machine`. Returns `nil` if the state machine does not support snapshots.
    init?(of machine: HostedMachine) throws { try self.init(machine.freeze()) }

    init?(_ frozen: StateSnapshot?) throws {
        guard let frozen else { return nil }
        while let piece = try frozen.next() { pieces.append(piece) }
    }

    var byteCount: Int { pieces.reduce(0) { $0 + $1.readableBytes } }

    /// Compares the concatenated bytes of two snapshots, ignoring chunk boundaries.
    static func == (left: StoredState, right: StoredState) -> Bool {
        left.pieces == right.pieces
            || left.pieces.map(\.readableBytesView).joined().elementsEqual(
                right.pieces.map(\.readableBytesView).joined())
    }
}
