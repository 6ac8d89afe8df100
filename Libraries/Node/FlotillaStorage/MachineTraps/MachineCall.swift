import FlotillaWire

/// A kind of call into an application's code. The raw values are stored in the file of an `ApplyMark`.
package enum MachineCall: UInt8, CaseIterable, Sendable, CustomStringConvertible {
    case apply, query, initialization, commandDecoding, notification, tick, aux, logRead, statistics, freeze
    case encoding, decoding

    /// Names the call in terms of the application's code.
    package var description: String {
        switch self {
        case .apply: "applying commands"
        case .query: "a query"
        case .initialization: "init(configuration:)"
        case .commandDecoding: "decoding or checking a command"
        case .notification: "entered, snapshotInstalled or deadlines"
        case .tick: "tick or deadlines"
        case .aux: "handling an event of the auxiliary state"
        case .logRead: "a closure that reads log entries"
        case .statistics: "overview or a size estimate"
        case .freeze: "snapshot()"
        case .encoding: "encoding or verifying the state"
        case .decoding: "decoding a snapshot"
        }
    }

    /// What to do if a call of this kind is slow.
    package var remedy: String {
        switch self {
        case .apply: "Look for an endless loop or a blocking call, or divide the work among several commands"
        case .query: "Look for an endless loop or a blocking call, or return the result in pages"
        case .encoding, .decoding: "Look for an endless loop in the coder, or encode a large state in chunks"
        default: "Look for an endless loop or a blocking call"
        }
    }
}

/// A range that starts at index 0, where no entry exists, describes a call instead of entries. Its last index is the raw
/// value of the call, plus `overdueFlag` if the call exceeded the time limit. The bits from `entryShift` on hold the entry
/// that an overdue call was applying.
extension ApplyMark.Range {
    private static let overdueFlag: UInt64 = 256
    private static let entryShift: UInt64 = 16

    package init(_ call: MachineCall, of uid: ServerUID, isOverdue: Bool = false, entry: LogIndex = .zero) {
        let entry = entry.rawValue <= .max >> Self.entryShift ? entry.rawValue << Self.entryShift : 0
        self.init(
            uid: uid, indexes: .zero...LogIndex(UInt64(call.rawValue) | (isOverdue ? Self.overdueFlag : 0) | entry))
    }

    /// The entries that were being applied, or `nil` for another call.
    package var entries: ClosedRange<LogIndex>? {
        guard !isOfEntries else { return indexes }
        let entry = LogIndex(indexes.upperBound.rawValue >> Self.entryShift)
        return entry > .zero ? entry...entry : nil
    }

    package var isOfEntries: Bool { indexes.lowerBound > .zero }

    package var call: MachineCall {
        isOfEntries ? .apply : MachineCall(rawValue: UInt8(truncatingIfNeeded: indexes.upperBound.rawValue)) ?? .apply
    }

    /// Whether the process exited because the call had exceeded its time limit.
    package var isOverdue: Bool { !isOfEntries && indexes.upperBound.rawValue & Self.overdueFlag != 0 }
}
