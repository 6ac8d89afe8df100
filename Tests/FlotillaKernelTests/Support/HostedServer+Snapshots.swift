import FlotillaConsensus

@testable import FlotillaKernel

extension HostedServer {
    /// Makes the server behave as if its state machine had no snapshots, for longer than any test runs.
    func suspendSnapshots() {
        snapshotRetry.recordFailure(.unsupported, at: Instant(nanoseconds: 1 << 62))
    }
}
