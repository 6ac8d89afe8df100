import FlotillaDNS
import FlotillaFleet
import FlotillaKernel
import FlotillaWire
import Logging

extension NodeRuntime {
    func log(_ event: KernelEvent) {
        switch event {
        case .engine(let event): log(event)
        case .serverStopped(let server): logger.info("\(server) stopped")
        case .serverDeleted(let server, let cluster): logger.info("\(server) of cluster \(cluster) deleted")
        case .dataKept(let server, let path, let days):
            logger.info("the data of \(server) is kept in \(path) for \(days) days, unless disk space runs low")
        case .dataNotKept(let server, let reason): logger.warning("the files of \(server) were not kept: \(reason)")
        case .serverLost(let uid, let server, let reason):
            logger.error(
                "\(server?.description ?? "a server") (\(uid)) is corrupt and was quarantined; the leader of its cluster replaces it: \(reason)"
            )
        case .serverExcluded(let server, let node):
            logger.error(
                "\(server) takes part in nothing more: the member on node \(node) was made the only one of its cluster (server shrink); its files stay until the cluster has a member here again"
            )
        case .memberReplaced(let cluster, let node):
            logger.warning("the member of \(cluster) on node \(node) was replaced with a new member on that node")
        case .memberMoved(let server, let node): logger.info("\(server) is moved to node \(node)")
        case .moveEndedEarly(let server, let reason):
            logger.warning("a move ends with the removal of \(server): \(reason)")
        case .endRefused(let server, let node):
            logger.warning(
                """
                node \(node) says that the cluster of \(server) was deleted. After a shrink that may have been another history, \
                so the server stays. If it is not needed: \(command: "flotilla server delete \(server)")
                """)
        case .restoreAbandoned(let server, let reason):
            logger.notice("the restore of \(server) is cancelled: \(reason)")
        case .nodeMarked(let name, let id, let mark): logger.notice("node \(name) (\(id)) is \(mark)")
        case .forgottenByFleet:
            logger.critical(
                """
                the fleet has forgotten this node (flotilla node forget), so it serves nothing. Its data stays. To use the node \
                again, start it with an empty data directory
                """)
        case .formatLevelTaken(let level):
            logger.info(
                "the data directory has format level \(level); releases that don't know it refuse the directory")
        case .duplicateName(let own, let cluster, let other, let otherCluster, let areSingle):
            logger.log(
                level: areSingle ? .notice : .error,
                """
                two clusters have one name: \(own) belongs to \(cluster), and \(other) to \(otherCluster). Keep one, and delete \
                the other: \(command: "flotilla cluster delete \(own.name) --id ID")
                """)
        case .firstElectionWaits(let server, let reason): logger.warning("\(server) elects no first leader: \(reason)")
        case .nodesAreEmpty(let nodes, let members, let timeout): log(empty: nodes, members: members, timeout)
        case .manyDeletions(let count, let limit, let nodes):
            let names = nodes.map(\.description).joined(separator: ", ")
            logger.warning(
                """
                \(count) deleted clusters are remembered for nodes that have not heard of them: \(names). Past \(limit) the \
                oldest are forgotten. Start these nodes, or have the fleet forget them (flotilla node forget)
                """)
        case .memberRefused(let cluster, let node, let reason):
            logger.warning("the member of \(cluster) on node \(node) can not be started: \(reason)")
        case .stepTaken(let name, let step, let reason): logger.info("\(step.description(in: name)), because \(reason)")
        case .leaderBalanced(let name, let node): logger.info("handing \(name) over to \(node), to spread the leaders")
        case .leaderUnwilling(let name, let node):
            logger.info("handing \(name) over to \(node), which is more willing to lead")
        case .memberStarved(let member):
            logger.info(
                "\(member) lacks the memory or disk space to catch up, so its leader replaces it as soon as that is safe"
            )
        case .fleetAdopted(let fleet): logger.info("this node belongs to fleet \(fleet)")
        case .fleetClaimed(let node):
            logger.info(
                "node \(node.name) at \(node.address) has connected to this empty node, which therefore joins its fleet"
            )
        case .censusBegun(let ballot, let reason): logger.info("census \(ballot.number) begins, because \(reason)")
        case .censusFailed(let ballot, let reason):
            logger.info("census \(ballot.number) has failed, and will be repeated: \(reason)")
        case .censusFinished(let ballot, let names):
            logger.info("census \(ballot.number) has finished; names in the catalogue: \(names)")
        case .ready: logger.info("this node has caught up in all clusters that count on it")
        case .addressShared(let address, let node):
            logger.warning(
                "node \(node) also advertises the address \(address), so clients cannot reach both nodes. Correct 'advertise'"
            )
        }
    }

    func log(_ event: EngineEvent) {
        switch event {
        case .peerUp(let name, let address):
            outages.isUp(name)
            logger.info("node \(name) at \(address) is up")
        case .peerDown(let name, let reason):
            outages.isDown(name)
            leadership.expectChange(at: Self.now)
            logger.warning("node \(name) is down: \(reason)")
        case .peerRefused(let reason):
            guard let count = refusals.refused(reason, at: .now) else { return }
            let others = count == 0 ? "" : ", as \(count) others were since this was last logged"
            logger.warning("a connection was refused\(others): \(reason)")
        // Do not log a client's request to change a cluster or the node here, because the audit records already contain
        // the request and its outcome.
        case .changeRequested: break
        case .requestForbidden(let caller, let reason, let isDone):
            logger.notice(
                "\(caller) was \(isDone ? "not refused, as the access file is only tried" : "refused"): \(reason)")
        case .moreRequestsForbidden(let count):
            logger.notice("the access file did not allow \(count) more requests within a second")
        case .peerHasForgotten(let name, let sign):
            logger.error(
                """
                node \(name) runs on an old copy of its data directory and is refused: \(sign). Mount the current \
                data directory, or remove the node's members and start it with an empty data directory
                """)
        case .leaderChanged(let server, let leader, let term):
            leadership.note(leader: leader, term: term, at: Self.now)
            logger.debug("\(server) follows \(leader?.description ?? "no leader") in term \(term)")
        case .serverStarted(let server, let cluster): logger.debug("\(server) of cluster \(cluster) started")
        case .serverCorrupted(let server, let reason):
            logger.error("\(server) is damaged; it votes until the leader of its cluster has replaced it: \(reason)")
        case .emptyNodeIsOutOfReach(let name, let address):
            logger.error(
                """
                the members on node \(name) are not replaced: it does not answer at \(address), where it says that it is. Correct \
                the address that it advertises, or let others connect to it
                """)
        case .effectDropped(let server, let reason):
            droppedEffects.log(reason, of: server, machine: kernel.engine.machineName(of: server), to: logger)
        case .commandsSkipped(let server, let index, let reason, let total):
            logger.error(
                "\(server) has skipped the command at index \(index), which it can't read (\(total) skipped in all): \(reason)"
            )
        case .machineIsSlow(let server, let nanoseconds):
            logger.warning(
                """
                the state machine of \(server) is slow: an entry takes \(nanoseconds / 1_000) µs on average, which delays \
                the other clusters of this node. If that grows with the state, look for a scan or for copy-on-write
                """)
        case .trapCaught(let server):
            logger.error(
                "the state machine of \(server) has trapped on a query, or while it read a command; that call was refused"
            )
        case .snapshotFailed(let server, let reason):
            logger.error("the snapshot of \(server) failed, and its Raft log grows until a retry succeeds: \(reason)")
        case .dataDiskFull(let reason):
            logger.warning("the data directory has no room for segments and snapshots, which is tried again: \(reason)")
        case .logNotKept(let server, let index, let members):
            let reader = members.isEmpty ? "an archiver" : members.map(\.description).joined(separator: ", ")
            logger.warning(
                "\(server) no longer keeps its log from entry \(index) on for \(reader), which is too far behind and needs a newer snapshot"
            )
        case .diskSlow(let report): logger.warning("\(report)")
        case .diskRecovered(let time, let longest):
            logger.warning(
                """
                the disk of the write-ahead log is fast enough again after \(time.inSeconds); the longest that nothing \
                became durable was \(longest.inSeconds)
                """)
        case .outOfRoom(let reason, let leaders):
            logger.warning(
                "no room for commands: \(reason); \(leaders) leaders of this node hand over where a majority has room")
        case .roomAgain(let duration): logger.notice("there is room for commands again after \(duration.inSeconds)")
        case .clockJumped(let jump):
            let (distance, direction) = jump < .zero ? (.zero - jump, "back") : (jump, "ahead")
            logger.warning(
                """
                the wall clock of this machine has jumped \(distance.inSeconds) \(direction); the times of entries follow only \
                if it stays so and most nodes of their cluster agree
                """)
        case .repairBegan(let server, let segment):
            logger.error("segment \(segment) of \(server) is damaged: its entries are fetched from the other members")
        case .repairEnded(let server, let entries):
            logger.notice("\(entries) damaged entries of \(server) were fetched from the other members")
        case .readFailed(let server, let reason):
            logger.error("files of \(server) can't be read, which is tried again: \(reason)")
        case .machineHalted(let server, let reason):
            logger.error("the machine of \(server) has failed and applies nothing more: \(reason)")
        case .membersDiffer(let difference): logger.error("\(difference)")
        case .lostFields(let server, let fields, let path):
            logger.warning(
                """
                the snapshot of \(server) was restored without \(fields.joined(separator: ", ")), which this code does not have. The \
                snapshot with these values is kept in \(path). That is expected after you roll back a release that added the fields. \
                Otherwise, run code that has the fields, or list them in `droppedFields`
                """)
        case .copiedState(let server, let milliseconds):
            logger.warning(
                """
                the state machine of \(server) is slow during a snapshot: one step took \(milliseconds) ms. The usual cause is \
                copy-on-write of a large Dictionary, Set or Array. A TreeDictionary of swift-collections copies only what changes
                """)
        }
    }

    func logLeadership() {
        let now = Self.now
        guard leadership.isDue(at: now) else { return }
        for line in leadership.report(leaderless: kernel.engine.leaderlessClusters, at: now) {
            logger.log(level: line.level, "\(line.text)")
        }
    }

    func log(_ failure: ConnectFailure, to dial: Engine.Dial) {
        let text = failure.text(of: "node \(dial.name) (\(dial.address))")
        if let time = outages.connectFailed(to: dial.name, at: .now) {
            logger.warning("\(text); it has been out of reach for \(time.inSeconds)")
        } else {
            logger.debug("\(text)")
        }
    }

    /// Logs instructions for the operator about nodes that have restarted with empty data directories.
    private func log(empty nodes: [NodeName], members: Int, _ timeout: Duration?) {
        let names = nodes.map(\.description).joined(separator: ", ")
        guard let node = nodes.first else {
            return logger.notice("no node with an empty data directory misses members any more")
        }
        guard nodes.count == 1 else {
            return logger.error(
                """
                nodes \(names) came back with empty data directories; clusters that miss members there: \(members). Mount the \
                right disks and start these nodes again. Nothing is replaced until only one is left, or an operator says of each \
                whose disk is gone: flotilla node rebuild NODE
                """)
        }
        let wait = timeout.map { "are replaced after \($0.inSeconds), and" } ?? "are replaced only"
        logger.error(
            """
            node \(node) came back with an empty or a replaced data directory; clusters that miss a member there: \(members). If its disk is \
            not mounted, mount it and start the node again. If the disk is gone, the members \(wait) at once after: \
            \(command: "flotilla node rebuild \(node)")
            """)
    }
}
