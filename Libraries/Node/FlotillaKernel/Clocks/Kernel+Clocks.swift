import FlotillaConsensus
import FlotillaMachine
import FlotillaWire

/// What time it is: by the wall clock of this node, by those of other nodes, and in the logs.
extension Kernel {
    /// The wall clock of this node, in nanoseconds since 1970. A jump counts only once it has lasted for a while.
    var wallClock: UInt64 { ownClock.time(at: now) }

    /// Notes what the wall clock shows, and reports a jump.
    func updateWallClock(to time: UInt64) {
        guard let jump = ownClock.update(to: time, at: now) else { return }
        counters.clockJumps += 1
        output.events.append(.clockJumped(by: jump))
    }

    /// Finds out whether the wall clocks of nodes disagree. As long as they don't, leaders need not compare those of
    /// their cluster.
    func checkClocks() {
        let time = wallClock
        doClocksDisagree = peers.contains { peer in
            peer.isUp && peer.wallClock.map { !$0.agrees(with: time, at: now) } ?? false
        }
    }

    /// The range of the clocks of most nodes that are up. This node's own clock may not be set yet.
    func timeOfFleet() -> ClosedRange<UInt64> {
        clockVotes.begin(with: wallClock)
        for peer in peers where peer.isUp {
            if peer.features.sendsWallClock {
                clockVotes.add(peer.wallClock?.expected(at: now))
            } else {
                clockVotes.abstain()
            }
        }
        return clockVotes.majority()
    }

    /// The time for a new entry of a leader: no earlier than that of the entry before.
    func entryTime(for server: HostedServer) -> UInt64 {
        _ = logTime(of: server)
        return server.logClock.stamp()
    }

    /// The time of a leader's log.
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
            if member.peer?.features.sendsWallClock == false {
                clockVotes.abstain()
            } else {
                // The clock of a node that is down is assumed to go on.
                clockVotes.add(member.peer?.wallClock?.expected(at: now))
            }
        }
        server.logClock.advance(to: now, within: clockVotes.majority())
    }
}
