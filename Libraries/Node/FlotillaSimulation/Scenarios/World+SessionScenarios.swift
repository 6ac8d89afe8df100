import FlotillaConsensus
import FlotillaKernel
import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// A scenario with commands that are abandoned or never applied, and keep-alives that a leader cannot confirm.
extension World {
    /// Tests three commands that get no normal reply: the client abandons the first, the second is appended in a closed
    /// session, and the third is overwritten. Nodes must stop tracking the first command, and must not report the other
    /// two as applied.
    func tryVainCommands(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(3))
        let request = startRequest(&random, machine: SilentCounter.name, on: members)
        let cluster = request.cluster
        guard start(request, by: scenarioClient, at: members[0]), takesCommands(cluster, from: scenarioClient) else {
            return false
        }
        if let session = openSession(of: cluster, scenarioClient) {
            giveUpWaiting(in: session, of: cluster, scenarioClient)
            guard end(session, of: cluster, scenarioClient) else { return false }
            let place = CommandPrefix.Session(id: session, serial: 3, lowestOpenSerial: 3)
            let prefix = CommandPrefix(replyMode: .afterAppend, session: place)
            expect(.sessionExpired, for: "a command of an ended session", in: cluster, scenarioClient) {
                scenarioClient.submit(Counter.Command(amount: 1), to: $0, on: $1, prefix)
            }
        }
        return awaitOverwritten(in: cluster, members, scenarioClient)
            && keepAtOldLeader(of: cluster, members, scenarioClient)
            && end(cluster, scenarioClient) && isGone(cluster)
    }

    /// Sends keep-alives to a partitioned leader. That leader must not renew a session that it knows, and must not
    /// report a session opened under the next leader as expired.
    private func keepAtOldLeader(of cluster: ClusterID, _ members: [Int], _ scenarioClient: ScenarioClient) -> Bool {
        guard let known = openSession(of: cluster, scenarioClient), let (host, server) = leader(of: cluster) else {
            return true
        }
        let others = members.filter { $0 != host }
        cut(host, from: others)
        defer { join(host, with: others) }
        let first = scenarioClient.ask(.keepSessions(server.uid, [known]), of: host)
        let goesOn = advance(for: Self.healLimit) { self.leader(of: cluster).map { $0.host != host } ?? false }
        guard reached("go on without n\(host + 1): \(state(of: cluster))", goesOn) else { return false }
        if let later = openSession(of: cluster, scenarioClient) {
            let second = scenarioClient.ask(.keepSessions(server.uid, [later]), of: host)
            _ = advance(for: 1_000_000_000) { scenarioClient.response(second) != nil }
            if case .error(let error)? = scenarioClient.response(second), error.code == .sessionExpired {
                fail(.client, "n\(host + 1) is cut off, and says that session \(later) of the next leader has ended")
            }
        }
        if scenarioClient.response(first) == .done {
            fail(.lease, "n\(host + 1) is cut off, and promises session \(known) another lease")
        }
        return true
    }

    /// Closes a session, and waits until all members have applied its removal.
    func end(_ session: UInt64, of cluster: ClusterID, _ scenarioClient: ScenarioClient) -> Bool {
        let isOver = advance(for: Self.healLimit, every: 200_000_000) { [self] in
            guard let (host, server) = leader(of: cluster) else { return false }
            if servers(of: cluster).allSatisfy({
                $1.applied.rawValue >= session && !$1.machine.sessions.contains(session)
            }) {
                return true
            }
            _ = scenarioClient.ask(.endSessions(server.uid, [session]), of: host)
            return false
        }
        return reached("end session \(session): \(state(of: cluster))", isOver)
    }

    /// Opens a session at the cluster's leader.
    ///
    /// - Returns: The session ID, or `nil` if the request failed, for example because the leader changed.
    private func openSession(of cluster: ClusterID, _ scenarioClient: ScenarioClient) -> UInt64? {
        guard let (host, server) = leader(of: cluster) else { return nil }
        let asked = scenarioClient.ask(.openSession(server.uid, home: nil, timeoutMilliseconds: 3_000), of: host)
        _ = advance(for: 3_000_000_000) { scenarioClient.response(asked) != nil }
        guard case .sessionOpened(let opened)? = scenarioClient.response(asked) else { return nil }
        return opened.id
    }

    /// Sends a command that never gets a reply, and then a second command whose `lowestOpenSerial` shows that the
    /// client has abandoned the first. Checks that the node then stops keeping the first command open.
    private func giveUpWaiting(in session: UInt64, of cluster: ClusterID, _ scenarioClient: ScenarioClient) {
        guard let (host, server) = leader(of: cluster) else { return }
        let sent = (1...2).map { (serial: UInt64) in
            let place = CommandPrefix.Session(id: session, serial: serial, lowestOpenSerial: serial)
            let command = Counter.Command(amount: Int64(serial) - 1)
            return scenarioClient.submit(command, to: server.uid, on: host, CommandPrefix(session: place))
        }
        guard advance(for: 3_000_000_000, until: { scenarioClient.answer(sent[1]) != nil }),
            !advance(for: 3_000_000_000, until: { scenarioClient.isOver(sent[0]) })
        else { return }
        fail(.client, "n\(host + 1) keeps a command open whose caller has given up")
    }

    /// Makes a partitioned leader append a command that the next leader overwrites. After snapshots cover the command's
    /// index, checks that no member reports that entry as applied.
    private func awaitOverwritten(in cluster: ClusterID, _ members: [Int], _ scenarioClient: ScenarioClient) -> Bool {
        guard let (host, server) = leader(of: cluster) else { return true }
        let others = members.filter { $0 != host }
        cut(host, from: others)
        let sent = scenarioClient.submit(
            Counter.Command(amount: 1), to: server.uid, on: host, CommandPrefix(replyMode: .afterAppend))
        let goesOn = advance(for: Self.healLimit) { self.leader(of: cluster).map { $0.host != host } ?? false }
        let takes = goesOn && write(8, to: cluster, from: scenarioClient)
        join(host, with: others)
        guard reached("go on without n\(host + 1): \(state(of: cluster))", takes) else { return false }
        guard let entry = scenarioClient.entry(sent) else { return true }
        takeSnapshots(of: cluster, scenarioClient)
        for (host, server) in servers(of: cluster) {
            let response = answer(
                to: .awaitApplied(server.uid, entry, timeoutMilliseconds: 3_000), of: host, by: scenarioClient)
            if response == .done {
                fail(.client, "n\(host + 1) calls entry \(entry.index) applied, which was overwritten")
            }
        }
        return true
    }
}
