import FlotillaConsensus
import FlotillaMachine
import FlotillaWire

/// Implements the timers of state machines. Timers run only on the leader. When a timer fires, the state machine
/// receives a timeout event through the Raft log.
extension Engine {
    func setTimer(_ name: String, _ setting: Effect.TimerSetting, of server: HostedServer) {
        guard name.utf8.count <= Limits.effectNameBytes else {
            return dropEffect(
                of: server, "a timer whose name has \(name.utf8.count) bytes, the limit is \(Limits.effectNameBytes)")
        }
        switch setting {
        case .after(let duration): server.monitors.timers.set(name, at: now + max(duration, .zero))
        case .at(let time): server.monitors.timers.set(name, at: time, while: logTime(of: server), now)
        case .never: server.monitors.timers.set(name, at: nil)
        }
        arm(server)
    }

    func fireTimers(of server: HostedServer) {
        guard let next = server.monitors.timers.next, next <= now else { return }
        // Postpone timers while the leader rejects all commands, because a timer could expire a lease that its holder
        // is unable to renew.
        if refusesAllCommands(server) { return server.monitors.timers.hold(until: now + .milliseconds(500)) }
        let time = logTime(of: server)
        for name in server.monitors.timers.removeDue(now, time) { queueMachineEvent(.timeout(name), of: server) }
    }
}
