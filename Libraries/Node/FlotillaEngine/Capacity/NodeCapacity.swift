import FlotillaConsensus
import FlotillaStorage

/// The state that keeps a node within its memory limit and its disk space.
struct NodeCapacity {
    var backlog = LogBacklog()
    var gate = GrowthGate()
    var refusals = GrowthRefusals()
    var estimator: CapacityEstimator
    var states = StateLedger()
    var halted = MemoryWaiters()
    var spaceFailures = SpaceFailures()
    var nextStarvationReport = Instant(nanoseconds: 0)
    /// Limits the memory of state machines that are being restored from snapshots. `nil` if the node has no memory
    /// limit.
    let restores: RestoreBudget?

    init(_ configuration: KernelConfiguration) {
        estimator = CapacityEstimator(configuration)
        restores = estimator.plan.map { RestoreBudget(smallBytes: $0.smallState) }
    }
}
