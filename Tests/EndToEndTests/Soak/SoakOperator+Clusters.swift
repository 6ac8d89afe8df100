import Flotilla

/// The operator's steps that create, restore and delete clusters.
extension SoakOperator {
    /// Starts a cluster, on named nodes or on nodes that the command chooses. Sometimes two commands race for the name.
    func startCluster() async throws {
        let isNamed = happens(onceIn: 3)
        // With `--members`, an unreachable node causes only a warning, so a duplicate name could go undetected. Such a
        // start therefore uses a new name and has no competing command.
        let name = (isNamed || happens(onceIn: 2) ? nil : fleet.freeNames.popLast()) ?? fleet.newName()
        let place = isNamed ? ["--members", drawNodes().prefix(3).joined(separator: ",")] : ["--size", "3"]
        let rivals = !isNamed && happens(onceIn: 2) ? 2 : 1
        let outcomes = try await together(0..<rivals) { [commands] _ in
            try await commands.flotilla("cluster", "start", name, place[0], place[1], "--output", "json")
        }
        let identities = try outcomes.filter(\.succeeded).map { try $0.json(SoakViews.Started.self).cluster }
        journal.count(Kind.start.rawValue, succeeded: !identities.isEmpty)
        if outcomes.allSatisfy({ $0.status == 1 || $0.didNothing }) { fleet.refusedStarts[name] = "\(outcomes)" }
        try adopt(name, identities)
    }

    /// Makes all clients call `create` concurrently with the same new name.
    func createCluster() async throws {
        let name = fleet.newName()
        let identities = try await together(fleet.clients) { try await self.create(name, with: $0) }.compactMap(\.self)
        journal.count(Kind.create.rawValue, succeeded: !identities.isEmpty)
        try adopt(name, identities)
    }

    /// Tries to start a cluster with the name of an existing cluster. The command must fail, and `create` must return
    /// the existing cluster.
    func startAgain(_ cluster: SoakCluster) async throws {
        // Wait for a write first, because repeating the start of a cluster that has had no write may succeed and return
        // its leader.
        _ = try await fleet.members(of: cluster)
        let outcome = try await commands.flotilla("cluster", "start", cluster.name)
        guard !outcome.succeeded else {
            throw SoakFailure("invariant 1: \(cluster.name) exists, but \(outcome)", about: cluster.name)
        }
        let client = fleet.clients[Int.random(in: fleet.clients.indices, using: &random)]
        if let id = try await create(cluster.name, with: client), id != cluster.id {
            throw SoakFailure("invariant 1: `create` finds another \(cluster.name): \(id)", about: cluster.name)
        }
    }

    /// Restores an archived cluster under a new name, and compares the two.
    func restoreCluster() async throws {
        let sources = fleet.clusters.filter { SoakFleet.archived.contains($0.name) }
        guard let source = sources.randomElement(using: &random) else { return }
        let name = fleet.newName()
        let members = drawNodes().prefix(3).joined(separator: ",")
        // Kill the restore after 30 seconds, because it would wait ten minutes for a node that loses its data directory
        // in the meantime.
        let outcome = try await commands.noted(
            "flotilla-archiver",
            ["restore", "--from", source.name, "--to-index", "latest", "--cluster", name, "--members", members],
            options: [
                "--database", SoakFleet.database(on: fleet.stage), "--endpoints", commands.endpoints, "--output",
                "json",
            ], killedAfter: .seconds(30))
        count(.restore, outcome)
        guard outcome.succeeded else { return try adopt(name, []) }
        let cluster = try fleet.adopt(name, id: try await identity(of: try fleet.clients[0].keyValue(name)))
        cluster.isReserved = true
        defer { cluster.isReserved = false }
        try await cluster.checkKeys(restoredFrom: source, through: try outcome.json(SoakViews.Restored.self).index)
    }

    /// Repeats `cluster delete` until it succeeds, or until it reports an unknown cluster after an attempt with an
    /// unknown outcome.
    func delete(_ cluster: SoakCluster) async throws {
        let name = cluster.name
        try await cluster.checkKeys()
        cluster.isEnding = true
        fleet.endedIdentities.insert(cluster.id)
        var mayBeDeleted = false
        let isDeleted = try await journal.value("\(name) is deleted", about: name, every: .milliseconds(500)) {
            () -> Bool? in
            let outcome = try await commands.flotilla("cluster", "delete", name)
            count(.delete, outcome)
            if outcome.succeeded { return true }
            if outcome.status == 3 { mayBeDeleted = true }
            return mayBeDeleted && outcome.error.contains("unknown_cluster") ? false : nil
        }
        if isDeleted { try await cluster.checkDeleted() }
        try await cluster.stop()
        fleet.remove(cluster)
        if isDeleted { fleet.freeNames.append(name) } else { fleet.abandonedNames.insert(name) }
    }

    /// Calls the SDK's `create` for a key-value cluster.
    ///
    /// - Returns: the cluster ID; `nil` if `create` has failed.
    private func create(_ name: String, with client: FlotillaClient) async throws -> String? {
        let cluster: ClusterClient<KeyValue>
        journal.note("\(commands.user): calls create(\(name))")
        do { cluster = try await client.create(name, machine: "kv") } catch let error as FlotillaError {
            journal.note("\(commands.user): create(\(name)) fails: \(error)")
            return nil
        }
        let id = try await identity(of: cluster)
        journal.note("\(commands.user): create(\(name)) returns \(id)")
        return id
    }

    private func identity(of cluster: ClusterClient<KeyValue>) async throws -> String {
        try await journal.value("\(cluster.name) has a leader", about: "\(cluster.name)") {
            "\(try await cluster.location(waiting: true).cluster)"
        }
    }

    /// Adds the cluster that the successful calls have returned to the test's model, and throws if they returned
    /// different IDs. If no call succeeded, marks the name so that any leftovers are deleted.
    private func adopt(_ name: String, _ identities: [String]) throws {
        guard Set(identities).count <= 1 else {
            throw SoakFailure("invariant 1: two clusters are named \(name): \(identities)", about: name)
        }
        if let id = identities.first { try fleet.adopt(name, id: id) } else { fleet.abandonedNames.insert(name) }
    }

    private func together<Input: Sendable, Output: Sendable>(
        _ inputs: some Sequence<Input>, _ work: @escaping @MainActor @Sendable (Input) async throws -> Output
    ) async throws -> [Output] {
        try await withThrowingTaskGroup(of: Output.self) { group in
            for input in inputs { group.addTask { try await work(input) } }
            var outputs: [Output] = []
            while let output = try await group.next() { outputs.append(output) }
            return outputs
        }
    }
}
