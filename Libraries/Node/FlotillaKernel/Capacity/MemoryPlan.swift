/// How a node divides `memory-max-bytes`.
package struct MemoryPlan: Sendable {
    /// A smaller one would leave no room for the longest commands.
    package static let leastLimit = 256 << 20

    package let limit: Int

    // MARK: States, in rising order

    /// Above this, trees drop history.
    var historyLevel: Int { limit / 32 * 14 }
    /// The limit of all states. Above it only small clusters grow.
    var states: Int { limit / 32 * 16 }
    /// If a restart needs more, states that have shrunk get new snapshots.
    var snapshotLevel: Int { limit / 32 * 17 }
    /// If a restart needs more, growth waits for these snapshots.
    var restartLevel: Int { limit / 32 * 18 }
    /// The limit with the reserve for small clusters.
    var statesWithReserve: Int { limit / 32 * 20 }
    /// A server halts rather than take the states above this. With entries and buffers, that is about 90 % of the limit.
    var ceiling: Int { limit / 32 * 21 }

    /// The largest state that counts as small.
    var smallState: Int { limit / 512 }
    /// So much history of all trees together stays until the states reach their limit.
    var history: Int { limit / 16 }

    // MARK: Entries and buffers

    var entries: Int { limit / 8 }
    var answers: Int { limit / 16 }
    package var uploads: Int { limit / 16 }
    package var segmentIndexes: Int { limit / 32 }
    package var connections: Int { limit / 8 }
    var replay: Int { limit / 32 }

    // MARK: The whole process

    /// Above this, large clusters stop growing, whatever the machines estimate: 85 % with full states, and up to 91 %.
    /// Deleted data can leave gaps in the heap that stay resident, and only new data reuses these gaps.
    func resident(withStates bytes: Int) -> Int { limit / 100 * 85 + max(0, states - bytes) / 8 }
    /// Above this, all clusters stop growing.
    var residentWithReserve: Int { limit / 100 * 93 }
}
