import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Logging
import NIOCore
import ServiceLifecycle

/// Sees to it that a node has its store: the one on its disk, or that of the others, or a new one that all begin together.
struct StoreFounder: Sendable {
    let id: ClusterName
    let machine: String
    let settings: ByteBuffer
    /// A client of the node itself, and the address at which it reaches it.
    let client: FlotillaClient
    let door: NodeAddress
    /// Where the others reach the node.
    let own: NodeAddress
    /// All nodes that begin the store, in the order of their addresses, so that each knows the same one as the first.
    let all: [NodeAddress]
    let logger: Logger

    /// How long nothing is tried after something was missing.
    private static let pause = Duration.milliseconds(500)
    /// How often the log says what is missing while that stays the same.
    private static let reminder = Duration.seconds(60)

    /// Returns once the node has the store.
    ///
    /// - Throws: `FlotillaError` with `invalidArgument` when it can't have it as things are.
    func run() async throws {
        var last: (missing: String, at: ContinuousClock.Instant)?
        while let missing = try await findMissing() {
            // The client ends first, and the node can't be asked any more.
            guard !Task.isShuttingDownGracefully else { return }
            if last.map({ $0.missing != missing || $0.at + Self.reminder <= ContinuousClock.now }) ?? true {
                logger.notice("waiting for store \(id): \(missing)")
                last = (missing: missing, at: ContinuousClock.now)
            }
            // A back-off: nothing is waited for but time.
            try await Task.sleep(for: Self.pause)
        }
    }

    private func findMissing() async throws -> String? {
        do { return try await advance() } catch let error as FlotillaError where error.code != .invalidArgument {
            return error.message
        }
    }

    /// Does what can be done next.
    ///
    /// - Returns: what is missing; `nil` once the node has the store.
    private func advance() async throws -> String? {
        let here = try await client.overview(at: door)
        let server = here.servers.first { $0.cluster == id && $0.state != "lost" }
        if let server, server.machine != machine {
            throw FlotillaError(
                .invalidArgument, "store \(id) has the state machine \(server.machine), and not \(machine)")
        }
        // One without a vote may have been made for a change of members that never came about.
        if let server, server.state != "nonVoter" {
            if server.state == "removed" { logger.warning("node \(here.node.name) was removed from store \(id)") }
            return nil
        }
        guard server != nil || !here.mayHave(id) else { return "its data on node \(here.node.name) is corrupted" }
        let answers = await askOthers()
        // Nodes that have not answered count as `silent` below, and keep a new store from starting.
        let others = answers.compactMap { try? $0.state.get() }
        for other in others where other.node.id == here.node.id || other.node.name == here.node.name {
            throw FlotillaError(.invalidArgument, "another address than \(own) leads to a node \(here.node.name) too")
        }
        let owners = answers.filter { answer in (try? answer.state.get())?.mayHaveStore ?? false }
        guard owners.isEmpty else { return try await join(owners.map(\.address), here.node) }
        guard server == nil else { return "no other node has it" }
        let silent = answers.compactMap(\.silence)
        guard silent.isEmpty else {
            return """
                a store is created only after every node has reported that it has none; \
                \(silent.joined(separator: "; "))
                """
        }
        guard all.first == own else { return "\(all[0]) is about to create it" }
        return try await begin(with: answers, here.node)
    }

    // MARK: A new store

    private func begin(with others: [Answer], _ here: Hello.Node) async throws -> String? {
        var nodes = [here.name]
        for other in others {
            let name = try other.state.get().node.name
            try await client.introduce(here.name, to: name, at: other.address)
            nodes.append(name)
        }
        let started = try await client.startCluster(id, machine: machine, settings: settings, nodes: nodes)
        logger.notice("store \(id) is a new one; \(started.leader) leads it")
        return nil
    }

    /// What a node has said of what it has.
    private struct Answer: Sendable {
        var address: NodeAddress
        var state: Result<(node: Hello.Node, mayHaveStore: Bool), FlotillaError>

        /// Why there is no answer.
        var silence: String? {
            guard case .failure(let error) = state else { return nil }
            return error.message.contains("\(address)") ? error.message : "\(address): \(error.message)"
        }
    }

    /// Asks all others at once.
    private func askOthers() async -> [Answer] {
        await withTaskGroup(of: Answer.self) { group in
            for address in all where address != own {
                group.addTask { await ask(address) }
            }
            let answers: [Answer] = await group.reduce(into: []) { $0.append($1) }
            return all.compactMap { address in answers.first { $0.address == address } }
        }
    }

    private func ask(_ address: NodeAddress) async -> Answer {
        do {
            // One that is not there is asked again soon.
            let found = try await withStore(at: address, patience: .seconds(2)) { store in
                do {
                    _ = try await store.locallyKnownMembers()
                    return (node: store.node, mayHaveStore: true)
                } catch let error as FlotillaError where error.code != .timeout {
                    // Only the overview shows what is stopped or damaged. With many clusters, it is too long for a slow link.
                    return (node: store.node, mayHaveStore: try await store.client.overview(at: address).mayHave(id))
                }
            }
            return Answer(address: address, state: .success(found))
        } catch {
            return Answer(
                address: address, state: .failure((error as? FlotillaError) ?? FlotillaError(.unreachable, "\(error)")))
        }
    }

    /// Looks at the store from another node, over connections of its own: what is known of it there holds for nobody else yet.
    private func withStore<Value: Sendable>(
        at address: NodeAddress, patience: Duration = .seconds(5), _ body: (Store) async throws -> Value
    ) async throws -> Value {
        var configuration = ClientConfiguration()
        configuration.timeout = patience
        configuration.certsDirectory = client.configuration.certsDirectory
        configuration.takesPlainNodes = client.configuration.takesPlainNodes
        let store = try await Store.connect(to: address, id: id, configuration: configuration)
        do {
            let value = try await body(store)
            await store.shutdown()
            return value
        } catch {
            await store.shutdown()
            throw error
        }
    }

    // MARK: The store of the others

    /// Has the store that others have take this node in.
    private func join(_ owners: [NodeAddress], _ here: Hello.Node) async throws -> String? {
        var found: [(owner: NodeAddress, store: Located)] = []
        var reasons: [String] = []
        for owner in owners {
            do {
                let store = try await withStore(at: owner) { store in
                    try await store.waitForLeader()
                    return try await store.client.cluster(id, of: KeyValue.self).location(waiting: true)
                }
                found.append((owner, store))
            } catch let error as FlotillaError { reasons.append("\(owner) has it: \(error.message)") }
        }
        guard let (owner, there) = found.first else { return reasons.joined(separator: "; ") }
        if let other = found.first(where: { $0.store.cluster != there.cluster }) {
            throw FlotillaError(.invalidArgument, "\(owner) and \(other.owner) have different stores named \(id)")
        }
        guard there.machine == machine else {
            throw FlotillaError(
                .invalidArgument, "store \(id) has the state machine \(there.machine), and not \(machine)")
        }
        return try await withStore(at: owner) { try await join($0, there, here) }
    }

    private func join(_ store: Store, _ there: Located, _ here: Hello.Node) async throws -> String? {
        let cluster = store.client.cluster(id, of: KeyValue.self)
        // The owner may not know yet that an earlier attempt has replaced a member. Then the new one would be removed.
        let members = try await cluster.members().configuration.members
        let namesake = members.first { $0.id.node == here.name }
        if let namesake, namesake.nodeID == here.id {
            return namesake.role == .nonVoter ? nil : "its other members bring this node up to date"
        }
        for member in members where member.id.node != here.name {
            let isLeader = member.uid == there.leader
            do {
                try await client.introduce(
                    here.name, to: member.id.node, at: member.address,
                    timeout: isLeader ? Duration.seconds(5) : Duration.seconds(1))
            } catch  where !isLeader {
                // It is down, and will be told by the others.
            }
        }
        if let namesake {
            try await checkThatGone(namesake)
            // The leaders of the store and of all other clusters replace their members then.
            do { try await client.rebuildNode(here.name) } catch let error as FlotillaError
                where error.code == .invalidArgument
            {
                return "the other nodes have not met this one yet: \(error.message)"
            }
            return "its other members replace \(namesake.id), whose data is in another data directory than this node's"
        }
        try await cluster.addMember(on: here.name)
        return "its other members bring this node up to date"
    }

    /// A member with this node's name is left from a disk that was lost, unless another node has the name.
    private func checkThatGone(_ member: Member) async throws {
        guard member.address != own,
            let node = try? await withStore(at: member.address, { $0.node }), node.id == member.nodeID
        else { return }
        throw FlotillaError(.invalidArgument, "the node at \(member.address) is named \(member.id.node) too")
    }
}

extension NodeOverview {
    /// Whether the node has anything of a cluster, be it stopped or damaged. What is too damaged to tell whose it was may be the
    /// cluster's.
    fileprivate func mayHave(_ cluster: ClusterName) -> Bool {
        let lost = values.first { $0.name == "lost_servers" }?.value ?? 0
        return servers.contains { $0.cluster == cluster } || lost > UInt64(servers.filter { $0.state == "lost" }.count)
    }
}
