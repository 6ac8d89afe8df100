import FlotillaKernel
import FlotillaWire

/// A scenario in which nodes restart with an old copy of their disk or with an empty disk.
extension World {
    /// Turns off one or two nodes at the same time, without breaking any cluster's majority. Each restarts with an
    /// empty disk, or with a copy from before its last start. A node with an old copy has lost votes and
    /// acknowledgements, so the other nodes must reject it. A node with an empty disk must be accepted as a new node
    /// and get members again.
    func tryOldDisks(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        var hosts: [Int] = []
        for node in nodes where hosts.count < min(2, (nodes.count - 1) / 2) && canSpare(hosts + [node]) {
            hosts.append(node)
        }
        guard !hosts.isEmpty else { return true }
        let others = nodes.filter { !hosts.contains($0) }
        let request = startRequest(&random, on: hosts + others.prefix(hosts.count + 1))
        guard start(request, by: scenarioClient, at: others[0]), takesCommands(request.cluster, from: scenarioClient)
        else {
            return false
        }
        var copies: [Int: DiskCopy] = [:]
        for host in hosts where random.chance(perMille: 650) {
            copies[host] = copyDisk(of: host, &random)
            guard reached("connect all nodes", advance(for: Self.healLimit) { self.areConnected(nodes) }) else {
                return false
            }
        }
        guard takesCommands(request.cluster, from: scenarioClient) else { return false }
        // Give the other nodes time to record the restarts.
        wait(random.time(1_000_000_000...3_000_000_000))
        for host in hosts { turnOff(host, &random) }
        // Wait until the other nodes have noticed the closed connections, which the later check would otherwise mistake
        // for new connections.
        let isNoticed = advance(for: Self.healLimit) { !hosts.contains { self.isConnected($0, with: others) } }
        guard reached("notice that nodes are down", isNoticed) else { return false }
        for host in hosts {
            if let copy = copies[host] { computers[host].putBack(copy) } else { computers[host].wipe() }
        }
        for host in hosts { turnOn(host, &random) }
        guard serve(hosts), takesCommands(request.cluster, from: scenarioClient) else { return false }
        for host in hosts where copies[host] != nil {
            if isLetIn(host, by: others) { fail(.recovery, "n\(host + 1) is let in with an old copy of its disk") }
            replaceDisk(of: host, &random)
        }
        guard reached("connect all nodes", advance(for: Self.healLimit) { self.areConnected(nodes) }) else {
            return false
        }
        for host in hosts {
            for cluster in [request.cluster] + clusters(on: host) {
                guard renew(cluster, on: host) else { return false }
            }
        }
        return end(request.cluster, scenarioClient) && isGone(request.cluster)
    }

    /// Kills a node, copies its disk, restarts the node, and returns the copy.
    private func copyDisk(of host: Int, _ random: inout Randomness) -> DiskCopy {
        computers[host].kill("its disk is copied")
        let copy = computers[host].disk.copy()
        turnOn(host, &random)
        _ = advance(for: Self.healLimit) { self.computers[host].serving != nil }
        return copy
    }
}
