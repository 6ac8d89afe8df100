import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The entries that a member has read from its segments for followers and for its state machine.
///
/// Invariant: at most one read for each of the two purposes is running.
package struct SegmentReads {
    /// The entries that were read for followers, with one element for each read. The entries must be released when the
    /// Raft log is truncated.
    private(set) var fetched: [[MemoryTable.Region]] = []
    /// The log's epoch, which changes with each truncation, when the running read for followers began. `nil` if no such
    /// read is running.
    private var fetchEpoch: LogEpoch?
    /// The entries that the state machine applies next.
    private(set) var replay: [MemoryTable.Region] = []
    package private(set) var isReplaying = false
    /// When to retry a failed read of a segment or snapshot.
    package internal(set) var retryAt: Instant?

    package var isFetching: Bool { fetchEpoch != nil }

    mutating func beginFetch(in epoch: LogEpoch) {
        precondition(!isFetching, "a read for followers is already running")
        fetchEpoch = epoch
    }

    /// Ends the running read for followers and stores its entries. The entries are discarded if the Raft log was
    /// truncated during the read, even if the log has regained its length.
    ///
    /// - Parameter regions: The entries that were read, or `nil` if the read failed.
    mutating func endFetch(_ regions: [MemoryTable.Region]?, in epoch: LogEpoch) {
        precondition(isFetching, "no read for followers is running")
        if fetchEpoch == epoch, let regions { fetched.append(regions) }
        fetchEpoch = nil
    }

    mutating func releaseFetched(where isObsolete: ([MemoryTable.Region]) -> Bool = { _ in true }) {
        fetched = fetched.filter { !isObsolete($0) }
    }

    mutating func beginReplay() {
        precondition(!isReplaying, "a read for the state machine is already running")
        isReplaying = true
    }

    /// Ends the running read for the state machine and stores its entries.
    ///
    /// - Parameter regions: The entries that were read, or `nil` if the read failed.
    mutating func endReplay(_ regions: [MemoryTable.Region]?) {
        precondition(isReplaying, "no read for the state machine is running")
        isReplaying = false
        if let regions { replay = regions }
    }

    mutating func releaseFirstReplayed() { replay.removeFirst() }

    mutating func releaseReplay() { replay = [] }
}
