/// The rules by which a `Codable` value is decoded. A logged command keeps the rules of the format level at which it was
/// appended, because a replay must give the same result.
@usableFromInline
package enum DecodingRules: Sendable {
    /// The rules that the documentation of `Decoder` specifies.
    case current
    /// The rules below format level 4. Every mismatch is `dataCorrupted`, `codingPath` is empty, a list skips an element
    /// for which it could not return a container, and bytes and integers do not convert into each other.
    case belowLevel4
    /// The rules for a command that no leader has validated, as always below format level 1. They are those of
    /// `belowLevel4`, and `.some(nil)` in a field of type `T??` is read as `nil`.
    case unchecked
    /// The rules by which a leader validates a command below format level 4. The command is valid only if `current` and
    /// `belowLevel4` give the same value.
    case both

    /// Returns the rules for the command of a log entry with the header field `mark`.
    @inlinable
    package init(mark: UInt16, at version: MachineVersion) {
        self =
            switch mark {
            case Self.mark(checkedAt: version): .current
            case EntryHeader.mark(checkedAt: version): .belowLevel4
            default: .unchecked
            }
    }

    /// Returns the mark of a command that a leader has validated at format level 4 or later.
    @inlinable
    package static func mark(checkedAt version: MachineVersion) -> UInt16 {
        EntryHeader.mark(checkedAt: MachineVersion(version.rawValue &+ 32_768))
    }
}
