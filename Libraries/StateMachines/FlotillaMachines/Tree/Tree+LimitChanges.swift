import FlotillaMachine
import FlotillaWire
import NIOCore

/// Limits that change while the tree runs, from version 1 on.
extension Tree {
    /// The command that changes limits; `nil` for those that stay. It is no case of `Command`, since a new case would break
    /// the switches of programs.
    package struct LimitChanges: Sendable {
        fileprivate static let tag: UInt8 = 12

        private let maxBytes: Int?
        private let historySeconds: Int?
        private let historyBytes: Int?

        /// - Throws: `WireError` for a limit that no tree can have.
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

        /// Reads what follows the tag.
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

    /// Only checks a change of limits, since `applyEncoded` applies it. It reads as a command that does nothing.
    public static func readCommand(
        from reader: inout WireReader, at version: MachineVersion
    ) throws(WireError) -> Command {
        let tag = try reader.tag()
        guard tag == LimitChanges.tag, version > 0 else { return try Command(tag: tag, from: &reader) }
        _ = try LimitChanges(from: &reader)
        return .keepAlive([])
    }

    /// Applies a change of limits.
    public mutating func applyEncoded(
        _ command: UnsafeRawBufferPointer, at context: ApplyContext, effects: inout Effects
    ) -> Reply? {
        guard command.first == LimitChanges.tag, context.machineVersion > 0 else { return nil }
        var reader = WireReader(ByteBuffer(bytes: command.dropFirst()))
        // `readCommand` reports the error.
        guard let changes = try? LimitChanges(from: &reader) else { return nil }
        let old = settings
        settings = changes.applied(to: old)
        if settings.historySeconds != old.historySeconds {
            history.restartAging(through: revision, at: context.time, keptFor: settings.historySeconds)
        }
        return reply(.done)
    }

    /// Begins version 1. Only a tree that was never written to gets the default of `history-bytes`, so that an upgrade drops
    /// no history.
    mutating func upgrade() {
        version = 1
        let takesDefault = revision == settings.firstRevision && settings.historySeconds == Settings().historySeconds
        settings.historyBytes = settings.historyBytes ?? (takesDefault ? 256 << 20 : 0)
    }
}
