import FlotillaKernel
import FlotillaLog
import FlotillaStorage
import FlotillaWire

/// Faults that stay active for a period of time, such as delayed messages or failing reads.
extension FaultInjector {
    func applyLastingFault(_ planned: PlannedFault) -> String? {
        switch planned.fault {
        case .lateLink(let from, let to, let limit, let time):
            world.network.delay(from: from, to: to, upTo: limit)
            hold(planned, for: time) { [network = world.network] in network.delay(from: from, to: to, upTo: 0) }
            return ""
        case .lateFiles(let target, let share, let limit, let time):
            return trouble(planned, target, time) { troubles, isOver in
                troubles.lateOperations = isOver ? 0 : share
                troubles.lateness = limit
            }
        case .refusedReads(let target, let share, let time):
            return trouble(planned, target, time) { troubles, isOver in troubles.refusedReads = isOver ? 0 : share }
        case .fullMoments(let target, let share, let time):
            return trouble(planned, target, time) { troubles, isOver in troubles.fullMoments = isOver ? 0 : share }
        case .fullServers(let target, let time):
            return trouble(planned, target, time) { troubles, isOver in troubles.isFull = !isOver }
        case .restlessness(let cluster, let pause, let time):
            var isOver = false
            hold(planned, for: time) { isOver = true }
            disturb(cluster, every: pause, by: random) { isOver }
            return ""
        case .absentMachine(let cluster, let number, let time):
            return run(planned, on: number, .without(world.plan.options.clusters[cluster].machine), for: time)
        case .oldCode(let number, let time): return run(planned, on: number, .oldest, for: time)
        default: return nil
        }
    }

    private func trouble(
        _ planned: PlannedFault, _ target: Fault.Target, _ time: UInt64,
        _ change: @escaping (inout FileTroubles, _ isOver: Bool) -> Void
    ) -> String? {
        guard let computer = computer(target) else { return nil }
        change(&computer.disk.troubles, false)
        hold(planned, for: time) { change(&computer.disk.troubles, true) }
        return "on \(computer.name)"
    }

    /// Keeps forcing leader changes, by leadership transfers and by elections.
    private func disturb(
        _ cluster: Int, every pause: UInt64, by chance: Randomness, until isOver: @escaping () -> Bool
    ) {
        var chance = chance
        let host = chance.number(0...(world.computers.count - 1))
        let isAsked = chance.chance(perMille: 700)
        world.scheduler.after(chance.time(pause / 4...2 * pause)) { [self] in
            guard !isOver(), !isHealed, world.isRunning else { return }
            _ = isAsked ? world.transfer(cluster, to: host) : world.triggerElection(of: cluster, on: host)
            disturb(cluster, every: pause, by: chance, until: isOver)
        }
    }

    /// Restarts a node with a different set or version of state machine code, and restarts it with the newest code
    /// after `time`.
    private func run(_ planned: PlannedFault, on number: Int, _ code: Computer.Code, for time: UInt64) -> String? {
        let computer = world.computers[number]
        computer.change(to: code)
        hold(planned, for: time) { computer.change(to: .newest) }
        return ""
    }

    /// Deletes a segment whose entries are all covered by a snapshot. The Raft log loses nothing, but the state machine
    /// may lose values that it stores by reference to those entries.
    func loseSegment(on computer: Computer) -> String? {
        let files = (computer.serving?.kernel?.hostedServers ?? []).flatMap { server in
            let floor = server.log.floorIndex
            return server.log.segments.segments.filter { $0.last <= floor }.map { segment in
                "\(SegmentFormat.directory(of: segment.uid, in: "/data/servers"))/"
                    + SegmentFormat.fileName(segment.number)
            }
        }.filter { computer.disk.exists($0) }.sorted()
        guard !files.isEmpty else { return nil }
        let file = random.pick(files)
        // Restart the node, because it notices a missing file only at startup.
        computer.kill("killed")
        computer.disk.loseFile(file)
        computer.startSoon(after: random.time(0...500_000_000))
        return "\(file) is gone"
    }
}
