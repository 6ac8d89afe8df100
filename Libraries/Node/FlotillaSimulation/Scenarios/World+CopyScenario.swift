import FlotillaConsensus
import FlotillaKernel
import FlotillaLog
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A scenario in which a new cluster is restored from the snapshot of another cluster.
extension World {
    /// Copies one of the simulation's clusters in the way that a backup is restored: first a snapshot, then an
    /// entry and the decision. The new member's node may be killed during the upload. The copy must
    /// return the same results as the original, and must be deletable.
    func tryCopy(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let cluster = random.number(0...plan.options.clusters.count - 1)
        guard let source = leader(of: cluster), !computers[source.host].isCorrupted else { return true }
        let home = nodes[0]
        guard let taken = read(cluster, of: source.server, on: source.host, scenarioClient) else { return false }
        var copy = taken.copy
        let member = Member(
            id: ServerID(cluster: scenarioName, node: computers[home].name),
            uid: ServerUID(high: random.bits(), low: random.bits() | 1), nodeID: computers[home].lastNodeID,
            address: computers[home].address, role: .nonVoter)
        var start = ArchiveRequest.RestoreServer(
            cluster: ClusterID(high: random.bits(), low: random.bits() | 1), name: scenarioName, uid: member.uid,
            machine: plan.options.clusters[cluster].machine, machineConfiguration: copy.machineConfiguration,
            timeoutMilliseconds: 5_000)
        start.mayUseReserve = true
        do { try copy.prepare(for: start.cluster, on: member, salt: random.bits()) } catch {
            return reached("write a snapshot: \(error)", false)
        }
        checker.copies(source.server.creation.clusterID, to: start.cluster, through: copy.name.index)
        ledger.copies(clusterNames[cluster], to: scenarioName.description, through: copy.name.index)
        let made = answer(to: .archive(.restoreServer(start)), of: home, by: scenarioClient)
        guard reached("make a server: \(said(made))", made == .done),
            give(copy, to: member, scenarioClient, killing: random.chance(perMille: 500) ? random.number(0...5) : nil),
            vote(copy, member, scenarioClient)
        else { return false }
        let leads = advance(for: Self.healLimit) {
            self.leader(of: start.cluster)?.server.core.readyToServe ?? false
        }
        guard reached("lead: \(state(of: start.cluster))", leads) else { return false }
        compare(cluster, taken.answers, with: start.cluster)
        let gone = answer(to: .deleteCluster(member.uid, timeoutMilliseconds: 5_000), of: home, by: scenarioClient)
        return reached("delete the copy: \(said(gone))", gone == .done)
    }

    /// Makes a member take a snapshot, and downloads the snapshot.
    ///
    /// - Returns: The snapshot, and the state machine's results for all queries that the simulated clients use.
    private func read(
        _ cluster: Int, of server: HostedServer, on host: Int, _ scenarioClient: ScenarioClient
    ) -> (copy: ClusterCopy, answers: [ByteBuffer?])? {
        for attempt in 0..<20 as Range<UInt64> {
            // Wait longer on each attempt, because clients keep resending their last commands for a while.
            _ = advance(for: attempt * 200_000_000) { false }
            let taken = answer(
                to: .takeSnapshot(server.uid, timeoutMilliseconds: 5_000), of: host, by: scenarioClient)
            guard reached("take a snapshot: \(said(taken))", taken == .done) else { return nil }
            // Retry if the member has applied entries since the snapshot, because its query results would not match the
            // snapshot.
            guard let floor = server.log.floor, floor.index == server.applied else { continue }
            let answers = answers(of: server, on: host, in: cluster)
            let name = SnapshotName(index: floor.index, term: floor.term)
            if let copy = read(name, of: server.uid, on: host, scenarioClient) { return (copy, answers) }
        }
        _ = reached("read a snapshot before it is gone", false)
        return nil
    }

    /// Downloads a snapshot. Returns `nil` if the node has deleted the snapshot in the meantime.
    func read(
        _ name: SnapshotName, of server: ServerUID, on host: Int, _ scenarioClient: ScenarioClient
    ) -> ClusterCopy? {
        var copy = ClusterCopy()
        while let position = copy.next {
            let response = answer(to: .archive(.readSnapshot(server, name, position)), of: host, by: scenarioClient)
            guard case .archive(.snapshot(let part))? = response else {
                fail(.kernel, "a snapshot can't be read at \(position): \(said(response))")
                return nil
            }
            do throws(StorageError) {
                guard try copy.append(part) else { return nil }
            } catch {
                fail(.durability, "snapshot \(name) that a node gives away is damaged: \(error)")
                return nil
            }
        }
        return copy
    }

    /// Uploads a snapshot to a member that is being restored.
    ///
    /// - Parameter fatal: The number of the chunk after which the member's node is killed, or `nil` to leave the node
    ///   running.
    private func give(
        _ copy: ClusterCopy, to member: Member, _ scenarioClient: ScenarioClient, killing fatal: Int?
    ) -> Bool {
        guard let home = computers.first(where: { $0.name == member.id.node }) else { return false }
        var position: SnapshotPosition? = .file(offset: 0)
        var number = 0
        while let place = position {
            let content = copy.part(at: place, bytes: plan.options.partBytes)
            let response = answer(
                to: .archive(.restorePart(member.uid, copy.name, place, content)), of: home.number, by: scenarioClient)
            guard case .archive(.restored(let next))? = response else {
                return reached("take in the part at \(place): \(said(response))", false)
            }
            position = next
            if number == fatal {
                home.kill("killed")
                home.startSoon(after: 50_000_000)
            }
            number += 1
        }
        return true
    }

    private func vote(_ copy: ClusterCopy, _ member: Member, _ scenarioClient: ScenarioClient) -> Bool {
        guard let home = computers.first(where: { $0.name == member.id.node }) else { return false }
        var voter = member
        voter.role = .voter
        let decision = RestoreDecision(lastIndex: copy.name.index.next, members: ClusterConfiguration(members: [voter]))
        for request: ArchiveRequest in [
            .restoreEntries(member.uid, copy.noop, timeoutMilliseconds: 20_000),
            .decideRestore(member.uid, decision, timeoutMilliseconds: 20_000),
        ] {
            let response = answer(to: .archive(request), of: home.number, by: scenarioClient)
            guard reached("finish the restore: \(said(response))", response == .done) else { return false }
        }
        return true
    }

    /// Returns a member's results for all queries that the simulated clients use.
    private func answers(of server: HostedServer, on host: Int, in cluster: Int) -> [ByteBuffer?] {
        (0..<plan.options.keys).map { key in
            answer(of: server, on: host, to: WorkDrawer.lastWord(of: plan.options.clusters[cluster].machine, key: key))
        }
    }

    private func compare(_ cluster: Int, _ expected: [ByteBuffer?], with copy: ClusterID) {
        guard let leader = leader(of: copy),
            answers(of: leader.server, on: leader.host, in: cluster) != expected
        else { return }
        fail(.durability, "a copy of \(clusterNames[cluster]) answers otherwise than that did")
    }
}
