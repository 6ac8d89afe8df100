import FlotillaStorage
import FlotillaWire

/// The properties of a member that survive when the member is stopped or started again, and that its new instance
/// cannot derive from the Raft log and the files.
struct SurvivingState {
    private let recordedApplied: LogIndex
    private let logClock: LogClock
    private let counters: ServerCounters

    init(of server: HostedServer) {
        recordedApplied = server.recordedApplied
        logClock = server.logClock
        counters = server.counters
    }

    func pass(to server: HostedServer) {
        server.recordedApplied = recordedApplied
        server.logClock = logClock
        server.counters = counters
    }
}
