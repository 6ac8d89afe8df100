import FlotillaKernel
import FlotillaWire

/// A scenario in which disks complete no operations for a while.
extension World {
    /// Stalls a follower's disk and requests a leadership transfer to that follower. The transfer fails, and the old
    /// leader's state machine must still receive all events that it waits for. Then stalls the leader's disk. Another
    /// member must take over, even though the leader can still send messages.
    func tryStalledDisk(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (home, other) = (nodes[0], nodes[1])
        let request = startRequest(&random, machine: "list", on: [home, other, nodes[2]])
        guard start(request, by: scenarioClient, at: home), lead(request.cluster, home),
            let server = leader(of: request.cluster)?.server
        else { return false }
        computers[other].disk.standStill()
        let appended = scenarioClient.append(UInt64(random.number(1...3)), to: server.uid, on: home)
        _ = advance(for: Self.healLimit, every: 1_000_000) { scenarioClient.isOver(appended) }
        // Start a leadership transfer to the member with the stalled disk. The command above has set a timer in
        // `AppendList`, which fires before the leader abandons this transfer.
        _ = lead(request.cluster, other, within: 300_000_000)
        let isTold = advance(for: Self.healLimit) { [self] in
            leader(of: request.cluster).map { waitsForNothing($0.server.inspectedMachine) } ?? false
        }
        computers[other].disk.goOn()
        guard reached("tell a machine what it waits for: \(state(of: request.cluster))", isTold) else { return false }
        let isLevel = advance(for: Self.healLimit) { self.areLevel(request.cluster) }
        guard reached("be level: \(state(of: request.cluster))", isLevel), lead(request.cluster, home) else {
            return false
        }
        computers[home].disk.standStill()
        defer { computers[home].disk.goOn() }
        // Send a command, because a node notices a stalled disk only when it writes to the disk.
        var sent = scenarioClient.append(1, to: server.uid, on: home)
        let isReplaced = advance(for: Self.healLimit) { [self] in
            if scenarioClient.refusal(sent) != nil { sent = scenarioClient.append(1, to: server.uid, on: home) }
            return leader(of: request.cluster).map { $0.host != home } ?? false
        }
        return reached("leave a disk that stands still: \(state(of: request.cluster))", isReplaced)
    }
}
