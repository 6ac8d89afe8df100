import FlotillaClient
import FlotillaFleet
import FlotillaMachines
import FlotillaWire

/// Adds the remaining members to a restored cluster, one at a time.
struct RestoredMembers {
    private static let timeout = Duration.seconds(60)
    /// How long to wait for a node to free the memory and disk space of a deleted cluster.
    static let freeingTime = Duration.seconds(120)

    let client: FlotillaClient
    let name: ClusterName
    /// Callbacks for progress messages: `step` announces each step, and `report` explains a long wait.
    let step: (String) -> Void
    let report: (String) -> Void

    /// Adds a voter on each of `nodes`, and returns once the leader lists at least that many voters.
    ///
    /// - Parameter count: how many nodes at the start of `nodes` already host a voter.
    /// - Returns: the nodes of the voters. They differ from `nodes` if an operator or healing has moved a member in the
    ///   meantime.
    /// - Throws: `RestoreFailure`.
    func add(on nodes: [NodeName], after count: Int = 1) async throws -> [NodeName] {
        let cluster = client.cluster(name, of: Counter.self)
        var voters = Array(nodes.prefix(count))
        var missing = nodes.dropFirst(count)
        do {
            // Repeat until there are enough voters. If a member is concurrently moved to one of the remaining nodes,
            // adding that node does not increase the number of voters.
            for _ in nodes {
                while let node = missing.first {
                    step("adding \(name)@\(node)")
                    try await waitForVote(of: try await add(node, to: cluster), on: node, in: cluster)
                    voters.append(missing.removeFirst())
                }
                voters = try await self.voters(of: cluster, expecting: nodes.count)
                if voters.count >= nodes.count { return voters }
                missing = nodes.filter { !voters.contains($0) }.prefix(nodes.count - voters.count)
            }
            throw FlotillaError(
                .clusterChangeNotPermitted, "another client or node keeps changing the members of \(name)")
        } catch {
            let done = voters.map(\.description).joined(separator: ", ")
            let rest = missing.isEmpty ? "check that it has \(nodes.count) voters" : advice(toAdd: missing)
            throw RestoreFailure(
                cause: error,
                advice: """
                    The restored cluster \(name) was kept. It has all data, and voters on \(done). Don't restore it again. See \
                    `\(command: "flotilla member list --cluster \(name)")`, and \(rest).
                    """)
        }
    }

    /// Waits up to ten minutes until the fleet has given a managed cluster `count` voters, and returns their nodes.
    ///
    /// - Throws: `RestoreFailure`.
    func awaitHealing(to count: Int) async throws -> [NodeName] {
        let cluster = client.cluster(name, of: Counter.self)
        let giveUp = ContinuousClock.now + .seconds(600)
        var nextReport = ContinuousClock.now
        do {
            while true {
                let voters = try await Retrying(report: report).run("the members of \(name)") {
                    try await self.voters(of: cluster, expecting: count)
                }
                if voters.count >= count { return voters }
                let progress = "\(name) has \(voters.count) of \(count) voters"
                guard .now < giveUp else { throw FlotillaError(.outcomeUnknown, progress) }
                if nextReport <= .now {
                    report("waiting for the fleet to add members: \(progress)")
                    nextReport = .now + .seconds(10)
                }
                // Poll, because the protocol has no request that waits for a new member.
                try await Task.sleep(for: .milliseconds(100))
            }
        } catch {
            throw RestoreFailure(
                cause: error,
                advice: "\(name) was kept, and has all data. `flotilla cluster list` shows why it lacks voters.")
        }
    }

    /// Returns the nodes of the cluster's voters. If there are fewer than `count` and a member is being moved, waits
    /// for the move to finish, so that the vacated node can be used again.
    private func voters(of cluster: ClusterClient<Counter>, expecting count: Int) async throws -> [NodeName] {
        let giveUp = ContinuousClock.now + Self.timeout
        while true {
            let members = try await cluster.members(timeout: Self.timeout).configuration
            let voters = members.voters.filter { $0.uid != members.move?.new }.map(\.id.node)
            if voters.count >= count || members.move == nil { return voters }
            guard ContinuousClock.now < giveUp else {
                throw FlotillaError(.clusterChangeNotPermitted, "a member of \(name) is still being moved")
            }
            // Poll, because the protocol has no request that waits for a move to finish.
            try await Task.sleep(for: .milliseconds(100))
        }
    }

    func advice(toAdd missing: ArraySlice<NodeName>) -> String {
        let commands = missing.map { "`\(command: "flotilla member add \(name)@\($0)")`" }
        return missing.isEmpty
            ? "nothing is left to do" : "add the members that it lacks: \(commands.joined(separator: ", "))"
    }

    /// Repeats `body` while a node refuses a member for lack of capacity, which the node may still be freeing.
    static func awaitingCapacity<Value>(
        on node: NodeName, report: (String) -> Void, _ body: () async throws -> Value
    ) async throws -> Value {
        let freedBy = ContinuousClock.now + freeingTime
        let shortages = [.memory, .disk].map { Eligibility.Obstacle.lacks($0).reason(on: node) }
        while true {
            do { return try await body() } catch let error as FlotillaError
                where shortages.contains(error.message) && .now < freedBy
            {
                report("waiting, because \(error.message)")
                // Nodes do not notify clients of free capacity, so the restore polls.
                try await Task.sleep(for: .seconds(2))
            }
        }
    }

    private func add(_ node: NodeName, to cluster: ClusterClient<Counter>) async throws -> ServerUID {
        let giveUp = ContinuousClock.now + Self.timeout
        while true {
            do {
                return try await Self.awaitingCapacity(on: node, report: report) {
                    try await cluster.addMember(on: node, timeout: Self.timeout).member
                }
            } catch let error
                as FlotillaError where error.code == .clusterChangeNotPermitted && ContinuousClock.now < giveUp
            {
                // Wait and retry, because the leader rejects a membership change until the previously added member's
                // promotion to voter is committed.
                try await Task.sleep(for: .milliseconds(50))
            } catch let error as FlotillaError where error.code == .alreadyMember {
                // The node already has a member: an interrupted restore added it, an embedded node joined its store, or
                // a member is being moved there. Use the existing member.
                let members = try await cluster.members(timeout: Self.timeout).configuration.members
                guard let member = members.first(where: { $0.id.node == node }) else { throw error }
                return member.uid
            }
        }
    }

    /// Waits up to ten minutes for a member to become a voter, and reports every ten seconds.
    private func waitForVote(
        of member: ServerUID, on node: NodeName, in cluster: ClusterClient<Counter>
    ) async throws {
        let giveUp = ContinuousClock.now + .seconds(600)
        while true {
            do { return try await cluster.waitForVote(of: member, timeout: .seconds(10)) } catch let error
                as FlotillaError where [.notUpToDate, .timeout].contains(error.code) && ContinuousClock.now < giveUp
            { report("waiting for \(name)@\(node) to get the log") }
        }
    }
}
