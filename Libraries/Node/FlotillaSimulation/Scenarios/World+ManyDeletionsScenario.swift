import FlotillaKernel
import FlotillaWire

/// A scenario in which more clusters are deleted than nodes keep records of.
extension World {
    /// Deletes a cluster while one of its nodes is down, and then deletes so many other clusters that the remaining
    /// nodes discard their record of the first deletion. The returning node's member never learns of the deletion, and
    /// must stay without a leader until an operator deletes it. The name must then be reusable.
    func tryManyDeletions(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        // Skip the scenario unless the clocks agree, because nodes use a cluster's creation time to decide whether it
        // may have been deleted.
        guard plan.options.remembersFewDeletions, clocksAgree else { return true }
        // Wait until the nodes consider their wall clocks stable after any earlier jump.
        wait(11_000_000_000)
        let (home, other, away) = (nodes[0], nodes[1], nodes[2])
        let old = startRequest(&random, on: [home, other, away])
        guard start(old, by: scenarioClient, at: home), takesCommands(old.cluster, from: scenarioClient) else {
            return false
        }
        let isLevel = advance(for: Self.healLimit) { self.areLevel(old.cluster) }
        guard reached("be level: \(state(of: old.cluster))", isLevel) else { return false }
        turnOff(away, &random)
        wait(5_000_000_000)
        guard end(old.cluster, scenarioClient) else { return false }
        for number in 0...plan.options.deletionsMax + 1 {
            var next = startRequest(&random, on: [home, other])
            // A valid name stays valid when a number is appended.
            next.name = try! ClusterName("\(next.name)-\(number)")
            guard start(next, by: scenarioClient, at: home), end(next.cluster, scenarioClient) else { return false }
        }
        wait(3_000_000_000)
        for computer in computers {
            guard let count = computer.serving?.kernel?.rememberedEnds, count > plan.options.deletionsMax else {
                continue
            }
            fail(.kernel, "\(computer.name) remembers \(count) deletions, and \(plan.options.deletionsMax) at most")
        }
        turnOn(away, &random)
        guard serve([away]) else { return false }
        wait(10_000_000_000)
        if leader(of: old.cluster) != nil || hosts(of: old.cluster) != [computers[away].name] {
            fail(.committedIsFinal, "a deleted cluster is there again on \(hosts(of: old.cluster))")
        }
        checker.departures.permit(old.cluster)
        let new = startRequest(&random, settings: "another", on: [home, other, away])
        guard done(.delete, on: away, scenarioClient),
            start(new, by: scenarioClient, at: random.pick([home, other, away]))
        else {
            return false
        }
        let isWhole = advance(for: Self.healLimit) { self.areLevel(new.cluster) }
        return reached("have all members: \(state(of: new.cluster))", isWhole) && end(new.cluster, scenarioClient)
    }

    /// Whether the wall clocks of all computers show nearly the same time.
    private var clocksAgree: Bool {
        let times = computers.map { $0.clock.wall(at: scheduler.now) }
        return (times.max() ?? 0) - (times.min() ?? 0) < 2_000_000_000
    }
}
