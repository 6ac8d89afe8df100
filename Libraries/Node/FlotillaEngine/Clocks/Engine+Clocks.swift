import FlotillaConsensus
import FlotillaMachine
import FlotillaWire

/// Tracks the wall clocks of this node and its peers, and computes the timestamps that leaders write into log entries.
extension Engine {
    /// This node's wall-clock time, in nanoseconds since 1970. A jump of the system clock normally takes effect only
    /// after it has persisted for `WallClock.timeout`.
    package var wallClock: UInt64 { ownClock.time(at: now) }

    /// Records a reading of the system's wall clock, and logs an event if the clock has jumped.
    func updateWallClock(to time: UInt64) {
        guard let jump = ownClock.update(to: time, at: now) else { return }
        counters.clockJumps += 1
        output.events.append(.clockJumped(by: jump))
    }

    /// Sets `doClocksDisagree` if the wall clock of any running peer differs from this node's clock. While all clocks
    /// agree, leaders can skip comparing the clocks of their voters.
    func checkClocks() {
        let time = wallClock
        doClocksDisagree = peers.contains { peer in
            peer.isUp && peer.wallClock.map { !$0.agrees(with: time, at: now) } ?? false
        }
    }

    /// Returns the range of wall-clock times that a majority of the running nodes supports. This is safer than the
    /// local clock, which may not have been set yet.
    package func timeOfFleet() -> ClosedRange<UInt64> {
        clockVotes.begin(with: wallClock)
        for peer in peers where peer.isUp { clockVotes.add(peer.wallClock?.expected(at: now)) }
        return clockVotes.majority()
    }

    /// Returns the timestamp for a new entry of the leader `server`. The timestamp is never earlier than that of the
    /// previous entry.
    func entryTime(for server: HostedServer) -> UInt64 {
        _ = logTime(of: server)
        return server.logClock.stamp()
    }

    /// Advances the leader's `LogClock` to the present, and returns its time.
    func logTime(of server: HostedServer) -> LeaderTime {
        let time = wallClock
        if doClocksDisagree || !server.logClock.agrees(with: time, at: now) {
            followMajority(server, own: time)
        } else {
            server.logClock.advance(to: now, towards: time)
        }
        let shown = LeaderTime(nanosecondsSince1970: server.logClock.time)
        if !server.isPlain, server.monitors.timers.isLate(at: shown, now) {
            server.monitors.timers.move(to: shown, at: now)
            arm(server)
        }
        return shown
    }

    private func followMajority(_ server: HostedServer, own time: UInt64) {
        clockVotes.begin(with: time)
        for member in server.members where member.isVoter {
            // For a node that is down, extrapolate from the last time that the node reported.
            clockVotes.add(member.peer?.wallClock?.expected(at: now))
        }
        server.logClock.advance(to: now, within: clockVotes.majority())
    }
}
