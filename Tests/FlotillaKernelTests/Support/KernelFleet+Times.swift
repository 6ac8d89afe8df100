import FlotillaConsensus
import Testing

@testable import FlotillaEngine
@testable import FlotillaKernel

extension KernelFleet {
    /// Makes the leader of the cluster `c` append an entry.
    ///
    /// - Returns: How far the entry's timestamp is ahead of the true time.
    func leadOfNewEntry() throws -> Duration {
        let leader = try #require(self.leader(of: "c"))
        _ = try #require(try add(1, at: leader))
        let server = try #require(self.server("c", on: leader))
        return .nanoseconds(Int64(server.logClock.newestEntry) - Int64(trueTime))
    }

    /// Waits until the cluster `c` has a leader that accepts commands, and returns `false` after a timeout.
    func waitForLeader() -> Bool {
        run { self.leader(of: "c").flatMap { self.server("c", on: $0) }?.core.readyToServe ?? false }
    }
}

extension Duration {
    /// Returns whether two durations differ by at most 1.1 seconds, which is slightly more than the tolerance within
    /// which clocks are considered to agree.
    func isNear(_ other: Duration) -> Bool {
        self - other <= .milliseconds(1_100) && other - self <= .milliseconds(1_100)
    }
}
