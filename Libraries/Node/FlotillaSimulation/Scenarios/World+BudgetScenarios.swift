import FlotillaConsensus
import FlotillaKernel
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// Scenarios that check that nodes stay within their memory and disk limits, and that deleting data frees capacity. The
/// nodes' limits differ, so comparing the members' replies also shows that limits do not affect a state machine's
/// results.
extension World {
    func tryFullMemory(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let least = 4 << 20
        for node in nodes { computers[node].memoryBytes = node == nodes[0] ? least : random.pick([least, 2 * least]) }
        guard restartAll(nodes) else { return false }
        repeatUntilEnd { [unowned self] in computers.forEach(checkStates) }
        guard let history = hoarder("history", "tree", nodes, scenarioClient, &random) else { return false }
        if !history.overwrite(times: 250) { fail(.wayOut, "the history of four keys fills the nodes") }
        guard end(history.cluster, scenarioClient), isGone(history.cluster),
            let clusters = fillAndDelete(["tree", "queue"], nodes, scenarioClient, &random), restartAll(nodes),
            haveAllMachines(clusters)
        else { return false }
        // The following steps lower one node's memory limit, which may halt its members, and check that they recover
        // once the limit is raised. Half of the runs take snapshots first.
        if random.chance(perMille: 500) {
            for cluster in clusters { takeSnapshots(of: cluster, scenarioClient) }
        }
        let small = computers[nodes[0]]
        small.isAboveMemory = true
        small.memoryBytes = least / 2
        guard restartAll([small.number]) else { return false }
        wait(2_000_000_000)
        guard haveAllMachines([clusters[0]]) else { return false }
        small.isAboveMemory = false
        small.memoryBytes = least
        return restartAll([small.number]) && haveAllMachines(clusters) && endAll(clusters, scenarioClient)
    }

    func tryDiskReserve(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let size = 6 << 20
        for computer in computers { computer.measuredDiskBytes = size }
        repeatUntilEnd { [unowned self] in
            for computer in computers {
                if computer.disk.usedBytes > size {
                    let files = computer.disk.names.files.map { "\($0.path) \($0.file.cached.count)" }
                    fail(.bound, "the disk of \(computer.name) is full: \(files.joined(separator: ", "))")
                }
                computer.reportDisk()
            }
        }
        return fillAndDelete(["kv", "tree", "queue"], nodes, scenarioClient, &random).map { endAll($0, scenarioClient) }
            ?? false
    }

    /// Fills the nodes with one cluster's data, deletes half or all of that data, and checks that a second cluster can
    /// use the freed capacity. A small tree cluster must keep its lease throughout.
    ///
    /// - Returns: The three clusters, starting with the small tree, or `nil` if a step failed.
    private func fillAndDelete(
        _ machines: [String], _ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness
    ) -> [ClusterID]? {
        guard let small = hoarder("small", "tree", nodes, scenarioClient, &random),
            let first = hoarder("first", random.pick(machines), nodes, scenarioClient, &random),
            let second = hoarder("second", random.pick(machines), nodes, scenarioClient, &random)
        else { return nil }
        let holder = TreeCaller(small.cluster, scenarioClient, seed: random.bits(), world: self)
        defer { holder.isRunning = false }
        guard small.send(Tree.Command.grant(Tree.Lease(id: 1), seconds: 4)) else { return nil }
        renewLease(by: holder)
        guard fillLogsForAWhile(nodes, scenarioClient, &random) else { return nil }
        let count = first.fill()
        if count < 100 { fail(.wayOut, "growth is refused after \(count) items") }
        unsettle(first.cluster, nodes, scenarioClient, &random)
        guard serve(nodes) else { return nil }
        let put = Tree.Command.perform(.put(Tree.Put(Tree.Key("/small"), ByteBuffer(repeating: 0, count: 100))))
        if !small.send(put) { fail(.wayOut, "a large cluster blocks a small one") }
        expect(nil, for: "a read on full nodes", in: small.cluster, scenarioClient) {
            scenarioClient.query($0, on: $1, .consistent, Tree.Query.revision.encode)
        }
        if !first.delete(stride(from: 0, to: count, by: random.pick([1, 2]))) { fail(.wayOut, "a delete is refused") }
        let deadline = scheduler.now + 120_000_000_000
        while isRunning, second.fill() < count / 8 {
            if scheduler.now > deadline {
                fail(.wayOut, "there is no room two minutes after half of the data was deleted")
            }
            wait(5_000_000_000)
        }
        return isRunning ? [small, first, second].map(\.cluster) : nil
    }

    /// Keeps the nodes' disks full for 14 seconds, so that leaders reject all commands for longer than the lifetime of
    /// the lease that the scenario keeps renewing in a tree cluster.
    private func fillLogsForAWhile(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool
    {
        guard let filler = hoarder("filler", "counter", nodes, scenarioClient, &random) else { return false }
        for node in nodes { computers[node].disk.isFull = true }
        _ = advance(for: 14_000_000_000) {
            _ = leader(of: filler.cluster).map { scenarioClient.add(1, to: $0.server.uid, on: $0.host, isLong: true) }
            return false
        }
        for node in nodes { computers[node].disk.isFull = false }
        return endAll([filler.cluster], scenarioClient)
    }

    private func renewLease(by holder: TreeCaller) {
        holder.send(.keepAlive([Tree.Lease(id: 1)])) { [unowned self] reply in
            if reply?.outcome == .leases([]) { fail(.earlyExpiry, "a lease has ended while its holder renewed it") }
        }
        holder.later(milliseconds: 300...500) { [unowned self] in renewLease(by: holder) }
    }

    /// Checks that a node's state machines use at most two thirds of its memory limit, because log entries and buffers
    /// need the rest. Uses the state machines' own metrics instead of the kernel's accounting.
    private func checkStates(on computer: Computer) {
        let values = (computer.serving?.kernel?.hostedServers ?? []).flatMap(\.inspectedMachine.overview)
        let bytes = values.filter { ["tree_live_bytes", "tree_history_bytes", "queue_bytes"].contains($0.name) }
            .reduce(0) { $0 + Int($1.value) }
        guard let limit = computer.memoryBytes, bytes > limit / 3 * 2 else { return }
        fail(.bound, "\(computer.name) would be killed: its states have \(bytes) bytes, and its limit is \(limit)")
    }

    func hoarder(
        _ name: String, _ machine: String, _ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness
    ) -> Hoarder? {
        var request = startRequest(&random, machine: machine, on: nodes)
        // The callers pass only plain words, which are valid cluster names.
        request.name = try! ClusterName(name)
        guard start(request, by: scenarioClient, at: random.pick(nodes)) else { return nil }
        return Hoarder(cluster: request.cluster, machine: machine, client: scenarioClient, world: self)
    }

    func repeatUntilEnd(_ body: @escaping () -> Void) {
        guard isRunning else { return }
        body()
        scheduler.after(100_000_000) { [unowned self] in repeatUntilEnd(body) }
    }

    func restartAll(_ nodes: [Int]) -> Bool {
        // A node that has already refused its deliberately corrupted disk never connects.
        let expected = computers.filter { !$0.isRefusing }.map(\.number)
        for node in nodes {
            computers[node].kill("killed")
            computers[node].startSoon(after: 1_000_000)
        }
        return reached("restart", advance(for: Self.healLimit) { areConnected(expected) })
    }

    private func haveAllMachines(_ clusters: [ClusterID]) -> Bool {
        clusters.allSatisfy { cluster in
            let isLevel = advance(for: Self.healLimit) {
                let last = leader(of: cluster)?.server.core.lastIndex
                return servers(of: cluster).allSatisfy { $1.failure == nil && $1.hasMachine && $1.applied == last }
            }
            return reached("restore all machines: \(state(of: cluster))", isLevel)
        }
    }

    func endAll(_ clusters: [ClusterID], _ scenarioClient: ScenarioClient) -> Bool {
        clusters.allSatisfy { end($0, scenarioClient) && isGone($0) }
    }
}
