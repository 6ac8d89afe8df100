import FlotillaKernel
import FlotillaMachines
import FlotillaWire

/// A scenario for a queue whose bodies are in the Raft log.
extension World {
    /// Adds and takes messages while leaders change, and while one member is down for so long that it needs a snapshot.
    /// Every member must have all bodies afterwards, and consumers then drain the queue in the order of its groups.
    func tryBacklog(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(3))
        let request = startRequest(&random, machine: ApplyLedger.newestQueue, on: members)
        guard start(request, by: scenarioClient, at: members[0]) else { return false }
        let (cluster, truth) = (request.cluster, QueueTruth())
        let taker = QueueTaker(cluster: cluster, truth: truth, client: scenarioClient, world: self)
        do throws(Violation) {
            // A dead letter would release its group.
            try taker.send(.changeLimits(Queue.LimitChanges(deliveriesMax: .max)))
            for _ in 0..<random.number(1...3) {
                try use(taker, &random)
                unsettle(cluster, members, scenarioClient, &random)
            }
            guard serve(members) else { return false }
            let absent = random.pick(members)
            turnOff(absent, &random)
            for _ in 0..<2 {
                try use(taker, &random)
                takeSnapshots(of: cluster, scenarioClient)
            }
            turnOn(absent, &random)
            guard serve(members), let neighbour = fillLogs(of: members, scenarioClient) else { return false }
            takeSnapshots(of: cluster, scenarioClient)
            if random.chance(perMille: 300), !restartAll(members) { return false }
            try taker.work(&random)
            for member in members { try taker.checkBodies(on: member) }
            guard endAll([neighbour], scenarioClient) else { return false }
        } catch {
            fail(error)
            return false
        }
        let consumers = (0..<random.number(1...3)).map { _ in
            QueueConsumer(cluster, truth, seed: random.bits(), world: self)
        }
        defer { for consumer in consumers { _ = consumer.giveUp() } }
        for consumer in consumers { consumer.start() }
        wait(random.time(0...1_000_000_000))
        unsettle(cluster, members, scenarioClient, &random)
        guard serve(members), isDrained(cluster, truth) else { return false }
        for consumer in consumers { _ = consumer.giveUp() }
        return endAll([cluster], scenarioClient)
    }

    private func use(_ taker: QueueTaker, _ random: inout Randomness) throws(Violation) {
        for _ in 0..<random.number(1...3) {
            try taker.add(&random)
            for _ in 0..<random.number(0...2) { try taker.work(&random) }
            wait(random.time(0...300_000_000))
        }
    }
}
