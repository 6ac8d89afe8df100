import FlotillaMachines
import FlotillaWire
import NIOCore

/// A scenario that tests the transactions, leases and watches of a tree.
extension World {
    /// Runs transactions, leases and watches while leaders change, nodes are killed and wall clocks jump. At the end,
    /// all keys with a lease or time to live must have expired, and each watch's copy of its keys must match the tree.
    func tryTree(_ nodes: [Int], _ scenarioClient: ScenarioClient, _ random: inout Randomness) -> Bool {
        let members = Array(nodes.prefix(3))
        var request = startRequest(&random, machine: Tree.registryName, on: members)
        request.machineConfiguration = Tree.Settings(maxBytes: random.pick([60_000, 1 << 20])).encoded
        guard start(request, by: scenarioClient, at: members[0]) else { return false }
        let caller = TreeCaller(request.cluster, scenarioClient, seed: random.bits(), world: self)
        defer { caller.isRunning = false }
        let clients = [TreeWatchers(caller), TreeWatchers(caller)]
        let everything = Tree.KeyRange(prefix: [])
        for _ in 0..<3 { TreeWriter(caller: caller).work() }
        for _ in 0..<2 { TreeLeaseHolder(caller: caller).work() }
        for _ in 0..<random.number(3...7) {
            for client in clients {
                client.watch(random.pick([everything, TreeWriter.accounts, TreeWriter.seats, TreeLeaseHolder.keys]))
            }
            wait(random.time(100_000_000...2_000_000_000))
            if random.chance(perMille: 300) {
                for computer in computers { computer.clock.wallOffset += 10_000_000_000 }
            }
            unsettle(request.cluster, members, scenarioClient, &random)
        }
        guard serve(members) else { return false }
        caller.isWriting = false
        let haveArrived = repeatUntilTrue { done in
            caller.ask(.page(Tree.Read(everything))) { reply, _ in
                guard let items = reply?.items else { return done(false) }
                done(!items.contains { $0.lifetime != .forever } && clients.allSatisfy { $0.allShow(items) })
            }
        }
        guard reached("end all leases, and bring all watches up to date: \(state(of: request.cluster))", haveArrived),
            reached("watch from a compacted revision", keepsDeleteAtCompaction(caller))
        else { return false }
        checkQuiet(clients[0])
        caller.isRunning = false
        return end(request.cluster, scenarioClient) && isGone(request.cluster)
    }

    /// Checks that a client's watch dispatcher long-polls while the tree does not change, instead of sending queries
    /// continuously.
    private func checkQuiet(_ client: TreeWatchers) {
        let before = client.answers
        wait(3_000_000_000)
        if client.answers > before + 20 {
            fail(.watch, "a quiet dispatcher has had \(client.answers - before) answers in 3 s")
        }
    }

    /// Checks that a watch can start at the compacted revision, and receives a deletion that happened at that revision.
    private func keepsDeleteAtCompaction(_ caller: TreeCaller) -> Bool {
        let key = Tree.Key("/last")
        var revision: Int64 = 0
        let isCompacted = repeatUntilTrue { done in
            caller.send(.perform(.put(Tree.Put(key, ByteBuffer())))) { _ in
                caller.send(.perform(.delete(Tree.Delete(Tree.KeyRange(key))))) { reply in
                    guard let reply, case .deleted(1, _) = reply.outcome else { return done(false) }
                    revision = reply.revision
                    caller.send(.compact(revision)) { done($0?.outcome == .done) }
                }
            }
        }
        guard isCompacted else { return false }
        // Wait for the tree to discard the compacted history, which starts a few seconds after the compaction.
        wait(8_000_000_000)
        return repeatUntilTrue { done in
            caller.ask(.changes(Tree.ChangeRequest(from: Tree.Position(revision: revision), in: [Tree.KeyRange(key)])))
            { reply, _ in
                guard let reply else { return done(false) }
                if case .changes(let page) = reply.outcome, page.changes.first?.cause == .deleted { return done(true) }
                self.fail(.watch, "the delete at the compacted revision \(revision) is gone")
            }
        }
    }

    private func repeatUntilTrue(_ attempt: (@escaping (Bool) -> Void) -> Void) -> Bool {
        var result: Bool? = false
        return advance(for: Self.healLimit, every: 200_000_000) {
            if result == false {
                result = nil
                attempt { result = $0 }
            }
            return result == true
        }
    }
}
