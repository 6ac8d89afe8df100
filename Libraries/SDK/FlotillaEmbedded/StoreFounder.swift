import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Logging
import NIOCore
import ServiceLifecycle

/// Ensures at startup that an embedded node hosts a member of the store. Uses the member in the node's data directory,
/// joins the store of the other nodes, or creates a new store together with them.
struct StoreFounder: Sendable {
    let id: ClusterName
    let machine: String
    let settings: ByteBuffer
    /// A client of the local node. `door` is the address at which this client reaches the node.
    let client: FlotillaClient
    let door: NodeAddress
    /// The address at which other nodes reach this node.
    let own: NodeAddress
    /// The addresses of all nodes of the store, sorted so that every node agrees on the first node, which creates a new
    /// store.
    let all: [NodeAddress]
    let logger: Logger

    /// The pause between attempts to find, join or create the store.
    private static let pause = Duration.milliseconds(500)
    /// The interval at which an unchanged reason for waiting is logged again.
    private static let reminder = Duration.seconds(60)

    /// Waits until the node hosts a member of the store, and joins or creates the store if necessary.
    ///
    /// - Throws: `FlotillaError` with `invalidArgument` if the node's configuration conflicts with the existing store
    ///   or with other nodes.
    func run() async throws {
        var last: (missing: String, at: ContinuousClock.Instant)?
        while let missing = try await findMissing() {
            // Stop at a graceful shutdown, because the client is shut down first and can no longer query the node.
            guard !Task.isShuttingDownGracefully else { return }
            if last.map({ $0.missing != missing || $0.at + Self.reminder <= ContinuousClock.now }) ?? true {
                logger.notice("waiting for store \(id): \(missing)")
                last = (missing: missing, at: ContinuousClock.now)
            }
            // Back off before the next attempt. There is no event to wait for.
            try await Task.sleep(for: Self.pause)
        }
    }

    private func findMissing() async throws -> String? {
        do { return try await advance() } catch let error as FlotillaError where error.code != .invalidArgument {
            return error.message
        }
    }

    /// Performs the next possible step towards hosting a member of the store.
    ///
    /// - Returns: A description of what the node is waiting for, or `nil` once the node hosts a member.
    private func advance() async throws -> String? {
        let here = try await client.overview(at: door)
        let server = here.servers.first { $0.cluster == id && $0.state != "lost" }
        if let server, server.machine != machine {
            throw FlotillaError(
                .invalidArgument, "store \(id) has the state machine \(server.machine), and not \(machine)")
        }
        // Do not treat a local non-voter as proof that the node has joined the store. The non-voter may have been
        // created for a membership change that was never committed.
        if let server, server.state != "nonVoter" {
            if server.state == "removed" { logger.warning("node \(here.node.name) was removed from store \(id)") }
            return nil
        }
        guard server != nil || !here.mayHave(id) else { return "its data on node \(here.node.name) is corrupted" }
        let answers = await askOthers()
        // Failed requests can be ignored here. They are collected in `silent` below, where they prevent the creation of
        // a new store.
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

    // MARK: Creating a store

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

    /// Another node's report of whether it may host the store, or the error of the request.
    private struct Answer: Sendable {
        var address: NodeAddress
        var state: Result<(node: Hello.Node, mayHaveStore: Bool), FlotillaError>

        /// A description of why the request to the node failed, or `nil` if the node responded.
        var silence: String? {
            guard case .failure(let error) = state else { return nil }
            return error.message.contains("\(address)") ? error.message : "\(address): \(error.message)"
        }
    }

    /// Asks all other nodes concurrently whether they host the store.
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
            // Use a short timeout, because an unreachable node is asked again in the next attempt.
            let found = try await withStore(at: address, timeout: .seconds(2)) { store in
                do {
                    _ = try await store.locallyKnownMembers()
                    return (node: store.node, mayHaveStore: true)
                } catch let error as FlotillaError where error.code != .timeout {
                    // Fall back to the node's overview, which also shows stopped and corrupted members. The overview is
                    // not tried first, because with many clusters it is too large for a slow network.
                    return (node: store.node, mayHaveStore: try await store.client.overview(at: address).mayHave(id))
                }
            }
            return Answer(address: address, state: .success(found))
        } catch {
            return Answer(
                address: address, state: .failure((error as? FlotillaError) ?? FlotillaError(.unreachable, "\(error)")))
        }
    }

    /// Runs `body` with a temporary client of the node at `address`. A separate client is used, so that what it learns
    /// about the other node's store does not affect the service's own client.
    private func withStore<Value: Sendable>(
        at address: NodeAddress, timeout: Duration = .seconds(5), _ body: (Store) async throws -> Value
    ) async throws -> Value {
        var configuration = ClientConfiguration()
        configuration.timeout = timeout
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

    // MARK: Joining an existing store

    /// Adds this node to the store that the nodes at `owners` host. Returns a description of what the node is waiting
    /// for, or `nil` if nothing remains to do.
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
        // Ask the leader for the members. The contacted node may not know yet that an earlier attempt replaced a
        // member, and its outdated list would cause the new member to be removed.
        let members = try await cluster.members().configuration.members
        let duplicate = members.first { $0.id.node == here.name }
        if let duplicate, duplicate.nodeID == here.id {
            return duplicate.role == .nonVoter ? nil : "its other members bring this node up to date"
        }
        for member in members where member.id.node != here.name {
            let isLeader = member.uid == there.leader
            do {
                try await client.introduce(
                    here.name, to: member.id.node, at: member.address,
                    timeout: isLeader ? Duration.seconds(5) : Duration.seconds(1))
            } catch  where !isLeader {
                // Ignore the error. The member's node is down, and will learn of this node from the other nodes.
            }
        }
        if let duplicate {
            try await checkThatGone(duplicate)
            // Declare the old data directory lost, so that the leaders of the store and of all other clusters replace
            // this node's members.
            do { try await client.rebuildNode(here.name) } catch let error as FlotillaError
                where error.code == .invalidArgument
            {
                return "the other nodes have not met this one yet: \(error.message)"
            }
            return "its other members replace \(duplicate.id), whose data is in another data directory than this node's"
        }
        try await cluster.addMember(on: here.name)
        return "its other members bring this node up to date"
    }

    /// Throws if another running node hosts `member`, which has this node's name. Otherwise the member is assumed to
    /// belong to this node's lost data directory.
    private func checkThatGone(_ member: Member) async throws {
        guard member.address != own,
            let node = try? await withStore(at: member.address, { $0.node }), node.id == member.nodeID
        else { return }
        throw FlotillaError(.invalidArgument, "the node at \(member.address) is named \(member.id.node) too")
    }
}

extension NodeOverview {
    /// Returns whether the node may have data of the cluster, including a stopped or corrupted member. Data that is too
    /// corrupted to identify counts as possibly belonging to the cluster.
    fileprivate func mayHave(_ cluster: ClusterName) -> Bool {
        let lost = values.first { $0.name == "lost_servers" }?.value ?? 0
        return servers.contains { $0.cluster == cluster } || lost > UInt64(servers.filter { $0.state == "lost" }.count)
    }
}
