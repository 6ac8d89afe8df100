import FlotillaConsensus
import FlotillaStorage
import FlotillaWire

/// The entries that a server has read from its segments for followers and for its state machine.
///
/// Invariant: at most one read for each of the two purposes is running.
package struct SegmentReads {
    /// The entries for followers, with one element for each read. A truncation must release them.
    private(set) var fetched: [[MemoryTable.Region]] = []
    /// The log's epoch when the running read for followers began.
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

    /// The result is dropped after a truncation, even if the log has the same length again.
    ///
    /// - Parameter regions: `nil` if the read has failed.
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

    /// - Parameter regions: `nil` if the read has failed.
    mutating func endReplay(_ regions: [MemoryTable.Region]?) {
        precondition(isReplaying, "no read for the state machine is running")
        isReplaying = false
        if let regions { replay = regions }
    }

    mutating func releaseFirstReplayed() { replay.removeFirst() }

    mutating func releaseReplay() { replay = [] }
}
