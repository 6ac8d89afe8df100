import FlotillaKernel
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// A scenario in which several consumers share a queue.
extension World {
    /// Runs consumers while leaders change and all nodes are paused, and finally stops one consumer abruptly. No
    /// session may expire. Each message must be delivered, and must be settled only once.
    func tryConsumers(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(3))
        let request = startRequest(&random, machine: "queue", on: members)
        let cluster = request.cluster
        guard start(request, by: scenarioClient, at: members[0]) else { return false }
        let truth = QueueTruth()
        var consumers = (0..<random.number(2...4)).map { _ in
            QueueConsumer(cluster, truth, seed: random.bits(), world: self)
        }
        defer { for consumer in consumers { _ = consumer.giveUp() } }
        // Enqueue four messages before the consumers start, so that their combined delivery exceeds the size limit of a
        // command.
        guard enqueue(4, to: cluster, truth, scenarioClient, &random) else { return false }
        for consumer in consumers { consumer.start() }
        for _ in 0..<random.number(2...4) {
            guard enqueue(random.number(1...6), to: cluster, truth, scenarioClient, &random) else { return false }
            wait(random.time(0...500_000_000))
            if random.chance(perMille: 500) {
                standStill(members, &random)
            } else {
                unsettle(cluster, members, scenarioClient, &random)
            }
        }
        guard serve(members), enqueue(4, to: cluster, truth, scenarioClient, &random) else { return false }
        if let session = consumers.removeLast().giveUp() {
            guard end(session, of: cluster, scenarioClient) else { return false }
        }
        return isDrained(cluster, truth) && end(cluster, scenarioClient) && isGone(cluster)
    }

    /// Waits until the consumers have received and settled all messages.
    func isDrained(_ cluster: ClusterID, _ truth: QueueTruth) -> Bool {
        let isEmpty = advance(for: Self.healLimit) { [self] in
            truth.undelivered.isEmpty && leader(of: cluster).map { messages(in: $0.server) == 0 } ?? false
        }
        return reached("deliver messages \(truth.undelivered), and settle all: \(state(of: cluster))", isEmpty)
    }

    /// Pauses the members' processes for longer than a session lease, or moves the clocks of all hosts forward by that
    /// time, as a suspend would.
    private func standStill(_ members: [Int], _ random: inout Randomness) {
        let time = random.time(leaseNanoseconds...2 * leaseNanoseconds)
        guard time <= 6_000_000_000, random.chance(perMille: 500) else {
            for computer in computers { computer.sleep(for: time) }
            return
        }
        for host in members { computers[host].pause() }
        wait(time)
        for host in members { computers[host].resume() }
    }

    private var leaseNanoseconds: UInt64 { UInt64(plan.options.sessions?.leaseMilliseconds ?? 60_000) * 1_000_000 }

    /// Enqueues `count` messages, one at a time. Each has a deduplication key, so that it can safely be resent.
    private func enqueue(
        _ count: Int, to cluster: ClusterID, _ truth: QueueTruth, _ scenarioClient: ScenarioClient,
        _ random: inout Randomness
    ) -> Bool {
        for _ in 0..<count {
            let key = ByteBuffer(integer: random.bits())
            var body = key
            body.writeRepeatingByte(0x2e, count: ScenarioClient.longBytes)
            let number = expect(nil, for: "a message", in: cluster, scenarioClient) {
                scenarioClient.submit(Queue.Command.enqueue(body, key: key), to: $0, on: $1)
            }
            // Treat a reply that cannot be decoded as a missing reply.
            guard let reply = number.flatMap(scenarioClient.answer),
                case .enqueued(let id, _)? = try? Queue.Reply(wholePiece: reply)
            else { return reached("enqueue a message: \(state(of: cluster))", false) }
            do throws(Violation) { try truth.enqueued(id, body) } catch { fail(error) }
        }
        return true
    }

    /// Returns the number of messages in a member's queue, including dead letters.
    private func messages(in server: HostedServer) -> UInt64 {
        let names = ["queue_messages_ready", "queue_messages_held", "queue_messages_delayed", "queue_dead_letters"]
        return server.inspectedMachine.overview.filter { names.contains($0.name) }.reduce(0) { $0 + $1.value }
    }
}
