import FlotillaConsensus
import FlotillaKernel
import FlotillaStorage
import FlotillaWire

/// Scenarios in which a node crashes in the middle of its writes.
extension World {
    /// Tests repeated crashes and power failures of a node while a single-member cluster on it writes more than the
    /// write-ahead log holds. Other clusters on the node get few commands, so the log copies their entries to newer
    /// files in order to release old files. After each crash, every cluster must still have all commands that it
    /// acknowledged.
    func tryCrashes(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let computer = computers[nodes[0]]
        var sent: [Sent] = []
        for number in 0...random.number(1...3) {
            var request = startRequest(
                &random, machine: number == 0 ? random.pick(["counter", "kv"]) : "kv", on: [computer.number])
            // A valid name stays valid when a number is appended.
            request.name = try! ClusterName("\(request.name)-\(number)")
            sent.append(Sent(to: request))
            guard start(request, by: scenarioClient, at: computer.number), knowsAll(sent[number], scenarioClient) else {
                return false
            }
        }
        let burst = plan.options.walFileBytes / ScenarioClient.longBytes
        for round in 0..<random.number(3...10) {
            for small in sent.indices.dropFirst() {
                write(
                    &sent[small], round == 0 ? ScenarioClient.keys : random.number(0...3), isLong: false, scenarioClient
                )
            }
            for sent in sent where random.chance(perMille: 400) { takeSnapshots(of: sent.cluster, scenarioClient) }
            write(&sent[0], random.number(burst / 2...random.pick([2, 4]) * burst), isLong: true, scenarioClient)
            if random.chance(perMille: 300) {
                takeSnapshots(of: sent[0].cluster, scenarioClient)
                write(&sent[0], burst / 2, isLong: true, scenarioClient)
            }
            crash(computer, while: random.pick(sent).cluster, &random)
            for sent in sent { guard knowsAll(sent, scenarioClient) else { return false } }
        }
        return true
    }

    /// Tests that values which exist only in the write-ahead log, and to which a snapshot refers, survive crashes. A
    /// busy cluster on the same node makes the log copy these values to newer files, sometimes across a file boundary.
    func tryCarriedValues(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let computer = computers[nodes[0]]
        guard let neighbour = fillLogs(of: [computer.number], scenarioClient) else { return false }
        let perFile = plan.options.walFileBytes / ScenarioClient.longBytes
        // Use a new key-value cluster in each round. After a restart, a cluster's entries form a single batch, which
        // the write-ahead log would not split across files.
        for round in 0..<10 {
            guard let store = startSmallStore(round, on: computer.number, scenarioClient, &random),
                write(random.number(2 * perFile...3 * perFile), atOnceTo: neighbour, on: computer, scenarioClient)
            else { return false }
            computer.kill("killed")
            computer.startSoon(after: 0)
            guard knowsAll(store, scenarioClient), end(store.cluster, scenarioClient) else { return false }
        }
        return end(neighbour, scenarioClient) && isGone(neighbour)
    }

    /// Starts a key-value cluster, writes each value in a separate batch, and then takes a snapshot.
    private func startSmallStore(
        _ number: Int, on host: Int, _ scenarioClient: ScenarioClient, _ random: inout Randomness
    ) -> Sent? {
        var request = startRequest(&random, machine: "kv", on: [host])
        // A valid name stays valid when a number is appended.
        request.name = try! ClusterName("\(request.name)-\(number)")
        var store = Sent(to: request)
        guard start(request, by: scenarioClient, at: host) else { return nil }
        for _ in 0..<ScenarioClient.keys {
            write(&store, 1, isLong: false, scenarioClient)
            _ = advance(for: Self.healLimit, every: 1_000_000) { store.commands.allSatisfy(scenarioClient.isOver) }
        }
        takeSnapshots(of: store.cluster, scenarioClient)
        return store
    }

    /// Sends `count` large commands in one burst, and waits until they have finished and the node has released its
    /// excess write-ahead log files.
    private func write(
        _ count: Int, atOnceTo cluster: ClusterID, on computer: Computer, _ scenarioClient: ScenarioClient
    ) -> Bool {
        var sent: [UInt64] = []
        let isDone = advance(for: Self.healLimit) { [self] in
            if sent.isEmpty, let (host, server) = leader(of: cluster) {
                sent = (0..<count).map { _ in scenarioClient.write(to: server, on: host) }
            }
            return !sent.isEmpty && sent.allSatisfy(scenarioClient.isOver) && letsGo(computer)
        }
        wait(200_000_000)
        return reached("take a burst: \(whatIsHeld): \(state(of: cluster))", isDone)
    }

    /// The commands that were sent to a cluster.
    private struct Sent {
        let cluster: ClusterID
        let isStore: Bool
        var commands: [UInt64] = []

        init(to request: ClientRequest.StartCluster) {
            cluster = request.cluster
            isStore = request.machine == "kv"
        }
    }

    private func write(_ sent: inout Sent, _ count: Int, isLong: Bool, _ scenarioClient: ScenarioClient) {
        guard let leader = leader(of: sent.cluster) else { return }
        let bytes = isLong ? ScenarioClient.longBytes : ScenarioClient.longBytes / 3
        for _ in 0..<count {
            sent.commands.append(scenarioClient.write(to: leader.server, on: leader.host, bytes: bytes))
        }
    }

    /// Kills a node or cuts its power, and restarts it. The crash happens at one of three points: a random moment, the
    /// rename of a new segment of the cluster, or the rename or removal of a full write-ahead log file.
    private func crash(_ computer: Computer, while cluster: ClusterID, _ random: inout Randomness) {
        let uid = leader(of: cluster)?.server.uid
        let directory = uid.map { SegmentFormat.directory(of: $0, in: "/data/servers") } ?? "/data/servers"
        let moment = random.pick([0, 0, 1, 2])
        let losesPower = random.chance(perMille: moment == 0 ? 900 : 600)
        var isDown = false
        let strike = {
            isDown = true
            computer.disk.crashPoint = nil
            if losesPower { computer.losePower() } else { computer.kill("killed") }
        }
        // A flush may write several segments, so decide randomly after which of them the node crashes.
        var luck = Randomness.of("segments", seed: random.bits())
        var hasNamed = false
        computer.disk.crashPoint = { _, operation in
            switch operation {
            case .rename(from: let from, to: _) where moment == 1 && SimulatedDisk.isLogFile(from): strike()
            case .remove(path: let path) where moment == 1 && SimulatedDisk.isLogFile(path): strike()
            case .rename(from: _, to: let to) where moment == 0 && to.hasPrefix(directory) && to.hasSuffix(".seg"):
                if hasNamed, luck.chance(perMille: 300) { strike() }
                hasNamed = true
            case .syncDirectory(path: directory) where moment == 0 && hasNamed:
                if luck.chance(perMille: 300) { strike() }
            default: break
            }
        }
        if moment < 2 { _ = advance(for: 2_000_000_000) { isDown } }
        if !isDown {
            wait(random.time(0...random.pick([2_000_000, 20_000_000, 200_000_000])))
            strike()
        }
        wait(random.time(0...20_000_000))
        computer.restorePower()
        computer.startSoon(after: 0)
    }

    /// Waits until a cluster has a leader, and checks that its state includes every acknowledged command and no command
    /// that was not sent.
    private func knowsAll(_ sent: Sent, _ scenarioClient: ScenarioClient) -> Bool {
        let leads = advance(for: Self.healLimit) {
            self.leader(of: sent.cluster)?.server.core.readyToServe ?? false
        }
        guard reached("lead: \(state(of: sent.cluster))", leads) else { return false }
        return sent.isStore ? hasValues(sent, scenarioClient) : hasCounted(sent, scenarioClient)
    }

    private func hasCounted(_ sent: Sent, _ scenarioClient: ScenarioClient) -> Bool {
        let answer = ask(sent.cluster, scenarioClient) { scenarioClient.total(of: $0, on: $1) }
        guard let answer, let total = scenarioClient.number(answer) else { return false }
        let acknowledged = sent.commands.count { scenarioClient.number($0) != nil }
        let most = sent.commands.count
        if total < acknowledged || total > most {
            fail(.durability, "a counter says \(total) after \(acknowledged) of \(most) were acknowledged")
        }
        return true
    }

    /// Checks that each key has either its last acknowledged value or a value that was sent later.
    private func hasValues(_ sent: Sent, _ scenarioClient: ScenarioClient) -> Bool {
        for key in 0..<ScenarioClient.keys {
            let commands = sent.commands.filter { $0 % UInt64(ScenarioClient.keys) == UInt64(key) }
            let acknowledged = commands.last { scenarioClient.answer($0) != nil } ?? 0
            let answer = ask(sent.cluster, scenarioClient) {
                scenarioClient.value(ofKey: key, in: $0, on: $1, .consistent)
            }
            guard let answer else { return false }
            let value = scenarioClient.writer(ofValue: answer)
            guard value >= acknowledged, value == 0 || commands.contains(value) else {
                fail(.durability, "key \(key) has the value of command \(value) after \(acknowledged) was acknowledged")
                return true
            }
        }
        return true
    }

    /// Sends a query to the current leader of a cluster until it is answered.
    private func ask(
        _ cluster: ClusterID, _ scenarioClient: ScenarioClient, _ query: @escaping (ServerUID, Int) -> UInt64
    ) -> UInt64? {
        var asked: UInt64?
        let isAnswered = advance(for: Self.healLimit) { [self] in
            if let asked, scenarioClient.answer(asked) != nil { return true }
            if let asked, !scenarioClient.isOver(asked) { return false }
            asked = leader(of: cluster).map { query($0.server.uid, $0.host) }
            return false
        }
        return reached("answer: \(state(of: cluster))", isAnswered) ? asked : nil
    }
}
