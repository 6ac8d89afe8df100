import FlotillaStorage
import FlotillaWire

/// The properties of a member that survive when the member is stopped or started again, and that its new instance
/// cannot derive from the Raft log and the files.
struct SurvivingState {
    private let recordedApplied: LogIndex
    private let logClock: LogClock
    private let counters: ServerCounters
    private let leftBehind: [Tombstone]
    private let isShrinkPending: Bool

    init(of server: HostedServer) {
        recordedApplied = server.recordedApplied
        logClock = server.logClock
        counters = server.counters
        leftBehind = server.leftBehind
        isShrinkPending = server.isShrinkPending
    }

    func pass(to server: HostedServer) {
        server.recordedApplied = recordedApplied
        server.logClock = logClock
        server.counters = counters
        server.leftBehind = leftBehind
        server.isShrinkPending = isShrinkPending
    }
}
