import FlotillaMachine
import FlotillaWire
import NIOCore

/// Changing the limits of a running tree, which requires version 1 of the state machine.
extension Tree {
    /// New limits for a tree. A `nil` value leaves that limit unchanged.
    @_documentation(visibility: internal)
    public struct LimitChanges: WireCodable, Equatable {
        private let maxBytes: Int?
        private let historySeconds: Int?
        private let historyBytes: Int?

        /// Creates the changes, or throws `WireError` if a limit is outside its valid range.
        package init(maxBytes: Int? = nil, historySeconds: Int? = nil, historyBytes: Int? = nil) throws(WireError) {
            self.maxBytes = maxBytes
            self.historySeconds = historySeconds
            self.historyBytes = historyBytes
            try applied(to: Settings()).check()
        }

        public func encode(into buffer: inout ByteBuffer) {
            for limit in [maxBytes, historySeconds, historyBytes] { buffer.write(optional: limit.map { Int64($0) }) }
        }

        public init(from reader: inout WireReader) throws(WireError) {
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

    mutating func changeLimits(_ changes: LimitChanges, at context: ApplyContext) {
        let old = settings
        settings = changes.applied(to: old)
        if settings.historySeconds != old.historySeconds {
            history.restartAging(through: revision, at: context.time, keptFor: settings.historySeconds)
        }
    }

    /// Upgrades the state to version 1. Only a tree that has never been written to receives the default `history-bytes`
    /// limit, so that an upgrade discards no history.
    mutating func upgrade() {
        version = 1
        let takesDefault = revision == settings.firstRevision && settings.historySeconds == Settings().historySeconds
        settings.historyBytes = settings.historyBytes ?? (takesDefault ? 256 << 20 : 0)
    }
}
