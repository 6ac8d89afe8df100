/// Divides a node's `memory-max-bytes` among state machines, log entries and buffers.
package struct MemoryPlan: Sendable {
    /// The smallest allowed memory limit. With a lower limit, commands of the maximum size would not fit.
    package static let leastLimit = 256 << 20

    package let limit: Int

    // MARK: Thresholds for state machines, in ascending order

    /// The total size of all state machines above which trees drop history.
    var historyLevel: Int { limit / 32 * 14 }
    /// The normal limit on the total size of all state machines. Above this limit, only small clusters may grow.
    var states: Int { limit / 32 * 16 }
    /// If a restart would need more memory than this threshold, the node snapshots the state machines that have shrunk.
    var snapshotLevel: Int { limit / 32 * 17 }
    /// If a restart would need more memory than this threshold, large clusters cannot grow until new snapshots have
    /// reduced that need.
    var restartLevel: Int { limit / 32 * 18 }
    /// The limit on the total size of all state machines, including the reserve for small clusters.
    var statesWithReserve: Int { limit / 32 * 20 }
    /// The total size of all state machines above which a growing member halts. With log entries and buffers added, the
    /// node then uses about 90% of its limit.
    var ceiling: Int { limit / 32 * 21 }

    /// The maximum state machine size at which a cluster is considered small and may use the reserve.
    var smallState: Int { limit / 512 }
    /// The total amount of history that trees may keep until the state machines reach their memory limit.
    var history: Int { limit / 16 }

    // MARK: Entries and buffers

    var entries: Int { limit / 8 }
    var answers: Int { limit / 16 }
    package var uploads: Int { limit / 16 }
    package var segmentIndexes: Int { limit / 32 }
    package var connections: Int { limit / 8 }
    var replay: Int { limit / 32 }

    // MARK: The whole process

    /// Returns the resident memory of the process above which large clusters stop growing, regardless of the state
    /// machines' estimates.
    ///
    /// The threshold is 85% of the limit when the state machines are at their limit, and rises to 91% as they shrink.
    /// Deleted data can leave gaps in the heap that stay resident, and only new data reuses these gaps.
    func resident(withStates bytes: Int) -> Int { limit / 100 * 85 + max(0, states - bytes) / 8 }
    /// The resident memory of the process above which even small clusters stop growing.
    var residentWithReserve: Int { limit / 100 * 93 }
}
