import FlotillaConsensus
import FlotillaMachine
import FlotillaWire

/// Timers of machines. Only the leader has them; the machine is told through the log when one fires.
extension Kernel {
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
        // A timer would end leases that their holders can't renew.
        if refusesAllCommands(server) { return server.monitors.timers.hold(until: now + .milliseconds(500)) }
        let time = logTime(of: server)
        for name in server.monitors.timers.removeDue(now, time) { queueMachineEvent(.timeout(name), of: server) }
    }
}
