import FlotillaConsensus

@testable import FlotillaEngine
@testable import FlotillaKernel

extension HostedServer {
    /// Disables the member's automatic snapshots for the rest of the test, as if its state machine did not support
    /// snapshots.
    func suspendSnapshots() {
        snapshotRetry.recordFailure(.unsupported, at: Instant(nanoseconds: 1 << 62))
    }
}
