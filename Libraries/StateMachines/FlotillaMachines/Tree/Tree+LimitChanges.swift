import FlotillaMachine
import FlotillaWire
import NIOCore

/// Changing the limits of a running tree, which requires version 1 of the state machine.
extension Tree {
    /// A command that changes a tree's limits. A `nil` value leaves that limit unchanged.
    ///
    /// This is a separate type because a new case in `Command` would break exhaustive switches in applications.
    package struct LimitChanges: Sendable {
        fileprivate static let tag: UInt8 = 12

        private let maxBytes: Int?
        private let historySeconds: Int?
        private let historyBytes: Int?

        /// Creates the command, or throws `WireError` if a limit is outside its valid range.
        package init(maxBytes: Int? = nil, historySeconds: Int? = nil, historyBytes: Int? = nil) throws(WireError) {
            self.maxBytes = maxBytes
            self.historySeconds = historySeconds
            self.historyBytes = historyBytes
            try applied(to: Settings()).check()
        }

        package func encode(into buffer: inout ByteBuffer) {
            buffer.write(tag: Self.tag)
            for limit in [maxBytes, historySeconds, historyBytes] { buffer.write(optional: limit.map { Int64($0) }) }
        }

        /// Decodes the command after its tag has been read.
        fileprivate init(from reader: inout WireReader) throws(WireError) {
            func limit() throws(WireError) -> Int? { try reader.bool() ? try reader.number() : nil }
            try self.init(maxBytes: try limit(), historySeconds: try limit(), historyBytes: try limit())
        }

        fileprivate func applied(to old: Settings) -> Settings {
            var settings = old
            settings.maxBytes = maxBytes ?? old.maxBytes
            settings.historySeconds = historySeconds ?? old.historySeconds
            settings.historyBytes = historyBytes ?? old.historyBytes
            return settings
        }
    }

    /// Decodes a command for the given version of the state machine.
    ///
    /// A command that changes limits is validated and returned as a no-op, because `applyEncoded` applies that command.
    public static func readCommand(
        from reader: inout WireReader, at version: MachineVersion
    ) throws(WireError) -> Command {
        let tag = try reader.tag()
        guard tag == LimitChanges.tag, version > 0 else { return try Command(tag: tag, from: &reader) }
        _ = try LimitChanges(from: &reader)
        return .keepAlive([])
    }

    /// Applies a command that changes the tree's limits. Returns `nil` for any other command.
    public mutating func applyEncoded(
        _ command: UnsafeRawBufferPointer, at context: ApplyContext, effects: inout Effects
    ) -> Reply? {
        guard command.first == LimitChanges.tag, context.machineVersion > 0 else { return nil }
        var reader = WireReader(ByteBuffer(bytes: command.dropFirst()))
        // Return `nil` for a malformed command. The caller then passes the command to `readCommand`, which reports the
        // error.
        guard let changes = try? LimitChanges(from: &reader) else { return nil }
        let old = settings
        settings = changes.applied(to: old)
        if settings.historySeconds != old.historySeconds {
            history.restartAging(through: revision, at: context.time, keptFor: settings.historySeconds)
        }
        return reply(.done)
    }

    /// Upgrades the state to version 1. Only a tree that has never been written to receives the default `history-bytes`
    /// limit, so that an upgrade discards no history.
    mutating func upgrade() {
        version = 1
        let takesDefault = revision == settings.firstRevision && settings.historySeconds == Settings().historySeconds
        settings.historyBytes = settings.historyBytes ?? (takesDefault ? 256 << 20 : 0)
    }
}
