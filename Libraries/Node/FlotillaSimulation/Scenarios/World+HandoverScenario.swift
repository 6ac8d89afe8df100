import FlotillaConsensus
import FlotillaKernel
import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// A scenario that tests effects during a leadership transfer. A leader appends no entries during a transfer, but it
/// still applies entries, whose effects may request new entries.
extension World {
    /// Tests that a state machine receives all events that it waits for despite failed leadership transfers. During the
    /// first transfer, `AppendList` submits commands of its own. During the second, a monitored session is closed, and
    /// the leader is partitioned before the transfer completes.
    func tryHandovers(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let (one, two, three) = (nodes[0], nodes[1], nodes[2])
        let request = startRequest(&random, machine: "list", on: [one, two, three])
        let cluster = request.cluster
        guard start(request, by: scenarioClient, at: one), lead(cluster, one), let server = leader(of: cluster)?.server
        else { return false }
        cut(two, from: [one, three])
        handOver(server, to: two) {
            // Append multiples of 4, because `AppendList` submits a command of its own for each of them.
            for element in 1...random.number(1...4) {
                _ = scenarioClient.append(4 * UInt64(element), to: server.uid, on: one)
            }
        }
        wait(random.time(1_000_000_000...3_000_000_000))
        join(two, with: [one, three])
        guard isToldEverything(cluster), lead(cluster, one) else { return false }
        guard let session = monitoredSession(of: server, on: one, scenarioClient) else { return true }
        cut(three, from: [one])
        handOver(server, to: three) { _ = scenarioClient.ask(.endSessions(server.uid, [session]), of: one) }
        // Wait until the next leader has applied the closing of the session as a follower. If it applied the entry as
        // leader, the scenario would not test a missed event.
        _ = advance(for: 200_000_000, every: 1_000_000) { [self] in
            servers(of: cluster).allSatisfy { $0.host == three || !$0.server.machine.sessions.contains(session) }
        }
        cut(two, from: [one])
        _ = advance(for: Self.healLimit) { self.leader(of: cluster).map { $0.host != one } ?? false }
        join(one, with: [two, three])
        return isToldEverything(cluster)
    }

    /// Calls `send`, and starts a leadership transfer to `host` as soon as the leader has appended a new entry.
    private func handOver(_ leader: HostedServer, to host: Int, after send: () -> Void) {
        let last = leader.core.lastIndex
        send()
        _ = advance(for: 1_000_000_000, every: 0) { leader.core.lastIndex > last }
        transfer(leader.creation.clusterID, to: host)
    }

    /// Opens a session and appends a number in it, which makes `AppendList` monitor the session.
    ///
    /// - Returns: The session ID, or `nil` if a step failed, for example because the member is no longer the leader.
    func monitoredSession(of leader: HostedServer, on host: Int, _ scenarioClient: ScenarioClient) -> UInt64? {
        let asked = scenarioClient.ask(.openSession(leader.uid, home: nil, timeoutMilliseconds: 3_000), of: host)
        _ = advance(for: 3_000_000_000) { scenarioClient.response(asked) != nil }
        guard case .sessionOpened(let opened)? = scenarioClient.response(asked) else { return nil }
        let first = CommandPrefix.Session(id: opened.id, serial: 1, lowestOpenSerial: 1)
        let sent = scenarioClient.append(1, to: leader.uid, on: host, session: first)
        return advance(for: 3_000_000_000) { scenarioClient.answer(sent) != nil } ? opened.id : nil
    }

    private func isToldEverything(_ cluster: ClusterID) -> Bool {
        let isTold = advance(for: Self.healLimit) { [self] in
            leader(of: cluster).map { $0.server.core.readyToServe && waitsForNothing($0.server.inspectedMachine) }
                ?? false
        }
        return reached("tell the machine what it waits for: \(state(of: cluster))", isTold)
    }
}
