import FlotillaConsensus
import FlotillaFleet
import FlotillaStorage

/// The parts that keep a node within its memory and its disk.
struct NodeRoom {
    var backlog = LogBacklog()
    var gate = GrowthGate()
    var capacity: Capacity
    var states = StateLedger()
    var halted = MemoryWaiters()
    var spaceFailures = SpaceFailures()
    var nextStarvationReport = Instant(nanoseconds: 0)
    var reservations: Reservations
    /// `nil` without a memory limit.
    let restores: RestoreRoom?

    init(_ configuration: KernelConfiguration) {
        capacity = Capacity(configuration)
        reservations = Reservations(patience: configuration.stableAfter)
        restores = capacity.plan.map { RestoreRoom(smallBytes: $0.smallState) }
    }
}
