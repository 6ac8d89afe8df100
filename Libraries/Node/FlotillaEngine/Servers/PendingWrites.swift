import FlotillaStorage
import FlotillaWire

/// The writes of a member that were not durable yet when the member was stopped. The stop completes only when all these
/// writes are durable, because the member later resumes from its in-memory state as if that state had been read from
/// disk.
struct PendingWrites {
    /// The index and log epoch of the member's last entry, and the member's durable index when it was stopped. `nil`
    /// once all entries are durable.
    var entries: (index: LogIndex, epoch: LogEpoch, durable: LogIndex)?
    /// The term and vote that the member last wrote, or `nil` once they are durable.
    var hardState: HardState?

    var isEmpty: Bool { entries == nil && hardState == nil }
}
