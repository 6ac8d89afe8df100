import FlotillaConsensus
import FlotillaKernel
import FlotillaMachine
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A scenario in which a restore replaces a cluster under load, and is interrupted at a random step.
extension World {
    /// The value of the counter in the backup. The old cluster never reaches it.
    private static var backupTotal: Int64 { 1_000_000 }

    private struct Replacing {
        let old: ClusterID
        let new: ClusterID
        let nodes: [Int]
        let client: ScenarioClient
        /// The open search of a client that would create the cluster if the name were free.
        var search: UInt64?
        var nextCommand: UInt64 = 0
    }

    /// Clients must see the old cluster or the new one, never a free name and never both. No staged member may remain.
    func tryReplacement(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let old = startRequest(&random, on: Array(nodes.prefix(3)))
        guard start(old, by: scenarioClient, at: nodes[0]), takesCommands(old.cluster, from: scenarioClient) else {
            return false
        }
        let targets = Array(random.shuffled(Array(nodes.prefix(4))).prefix(3))
        var run = Replacing(
            old: old.cluster, new: ClusterID(high: random.bits(), low: random.bits() | 1), nodes: nodes,
            client: scenarioClient)
        let members = targets.map { host in
            Member(
                id: ServerID(cluster: scenarioName, node: computers[host].name),
                uid: ServerUID(high: random.bits(), low: random.bits() | 1), nodeID: computers[host].lastNodeID,
                address: computers[host].address, role: host == targets[0] ? .voter : .promotable(target: .zero))
        }
        checker.departures.permit(members[0].uid)
        // The backup's entries are of the old cluster's first term.
        checker.copies(run.old, to: run.new, through: .zero)
        let archiver = ScenarioClient(world: self)
        let fatalStep = random.pick([0, 1, 2, 2, 2, 2, 3, 3, 3])
        // The time between the deletion and the activation is too short for a random moment to fall into it.
        let stopsAtDeletion = fatalStep == 3 && random.pick([false, true, true])
        var response: ClientResponse?
        for step in 0...min(2, fatalStep) {
            let asked = archiver.ask(.archive(request(step, of: run, members)), of: targets[0])
            let time = step == fatalStep ? random.time(0...random.pick([5, 50, 500]) * 1_000_000) : Self.healLimit
            _ = observe(&run, for: time) { [self] in
                archiver.hasEnded(asked) || stopsAtDeletion && checker.hasEnded(.none, of: old.cluster)
            }
            response = step == 2 ? archiver.response(asked) : nil
            guard archiver.response(asked) == .done else { break }
        }
        archiver.close()
        if let victim = random.pick([nil, targets[0], targets[0], leader(of: old.cluster)?.host, random.pick(targets)])
        {
            turnOff(victim, &random)
            _ = observe(&run, for: random.time(0...8_000_000_000)) { false }
            turnOn(victim, &random)
            guard serve(nodes) else { return false }
        }
        let isOver = observe(&run, for: Self.healLimit) { [self, run] in
            !servers(of: run.new).contains(where: \.server.isHidden)
        }
        guard reached("remove the staged member: \(state(of: run.new))", isOver) else { return false }
        return checkOutcome(of: run, after: response)
    }

    private func request(_ step: Int, of run: Replacing, _ members: [Member]) -> ArchiveRequest {
        let (uid, timeout) = (members[0].uid, UInt32(30_000))
        switch step {
        case 0:
            // Other settings give the new cluster its own record in the `ApplyLedger`.
            return .restoreServer(
                ArchiveRequest.RestoreServer(
                    cluster: run.new, name: scenarioName, uid: uid, machine: "counter",
                    machineConfiguration: ByteBuffer(string: "restored"), timeoutMilliseconds: timeout))
        case 1:
            var (entries, command) = (ByteBuffer(), ByteBuffer())
            CommandPrefix().encode(into: &command)
            Self.backupTotal.encode(into: &command)
            entries.writeEntry(.noop, ByteBuffer(integer: UInt32(0)), at: LogIndex(1), Term(1), time: 1)
            entries.writeEntry(.command, command, at: LogIndex(2), Term(1), time: 1)
            return .restoreEntries(uid, entries, timeoutMilliseconds: timeout)
        default:
            let replaced = RestoreDecision.Replaced(
                cluster: run.old, term: leader(of: run.old)?.server.core.term ?? .zero)
            let decision = RestoreDecision(
                replaced: replaced, lastIndex: LogIndex(2), members: ClusterConfiguration(members: members))
            return .decideRestore(uid, decision, timeoutMilliseconds: timeout)
        }
    }

    /// Runs the simulation while clients write to the old cluster and search for its name.
    private func observe(_ run: inout Replacing, for time: UInt64, until holds: () -> Bool) -> Bool {
        var current = run
        defer { run = current }
        return advance(for: time, every: 2_000_000) { [self] in
            if leader(of: current.new) != nil, !checker.hasEnded(.none, of: current.old) {
                fail(.replacement, "the restored \(scenarioName) has a leader, and the old cluster is not deleted")
            }
            if let number = current.search, case .fleet(.search(let search))? = current.client.response(number),
                search.holder == nil, search.obstacle.isEmpty,
                computers.contains(where: { $0.serving?.kernel?.catalogueServer != nil })
            {
                fail(.replacement, "the name \(scenarioName) is free, so that a client would create an empty cluster")
            }
            guard scheduler.now >= current.nextCommand else { return holds() }
            current.nextCommand = scheduler.now + 100_000_000
            if let (host, leader) = leader(of: current.old) { _ = current.client.add(1, to: leader.uid, on: host) }
            if current.search.map(current.client.hasEnded) ?? true,
                let host = current.nodes.last(where: { computers[$0].serving != nil })
            {
                current.search = current.client.ask(.fleet(.findCluster(scenarioName, size: 1)), of: host)
            }
            return holds()
        }
    }

    /// Checks that exactly one cluster remains, and that it is the cluster that the archiver was told of.
    private func checkOutcome(of run: Replacing, after response: ClientResponse?) -> Bool {
        let isReplaced = checker.hasEnded(.none, of: run.old)
        report.count(isReplaced ? "replacements that complete" : "replacements that change nothing")
        if let response, response == .done ? !isReplaced : isReplaced && response.failureCode == .noLeader {
            fail(.replacement, "the restore of \(scenarioName) has ended otherwise than its response said: \(response)")
        }
        if isReplaced, hosts(of: run.new).isEmpty {
            fail(.replacement, "\(scenarioName) was deleted, and not restored")
        }
        let remaining = isReplaced ? run.new : run.old
        guard takesCommands(remaining, from: run.client), isGone(isReplaced ? run.old : run.new) else { return false }
        let isWhole = advance(for: Self.healLimit) {
            self.leader(of: remaining)?.server.core.committedConfiguration.voters.count == 3
        }
        return reached("get three voters: \(state(of: remaining))", isWhole) && end(remaining, run.client)
    }
}

extension ScenarioClient {
    fileprivate func hasEnded(_ request: UInt64) -> Bool { response(request) != nil || isOver(request) }
}

extension ClientResponse {
    fileprivate var failureCode: FlotillaError.Code? { if case .error(let error) = self { error.code } else { nil } }
}
