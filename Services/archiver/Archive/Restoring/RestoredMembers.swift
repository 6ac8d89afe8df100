import FlotillaClient
import FlotillaMachines
import FlotillaWire

/// Waits until a restored cluster has its voters. The cluster's leader starts the members of the first configuration by
/// itself, so members are added only if a repeated restore names other nodes.
struct RestoredMembers {
    private static let timeout = Duration.seconds(60)
    /// How long the cluster may take to get its next voter.
    private static let copyTime = Duration.seconds(600)

    let client: FlotillaClient
    let name: ClusterName
    let cluster: ClusterID
    /// The deleted cluster that had the name before.
    var replaced: ClusterID?
    /// The member that has just become the cluster's first leader, and its last restored entry. Asking this member needs
    /// no search for the cluster.
    var firstLeader: (place: ServerPlace, restored: LogIndex)?
    /// Callbacks for progress messages: `step` announces each step, and `report` explains a long wait.
    let step: (String) -> Void
    let report: (String) -> Void

    /// Returns once the cluster has as many voters as `nodes` has elements.
    ///
    /// - Parameter managedSize: The size with which the cluster must then be managed, or `nil` to leave it as it is.
    /// - Returns: The nodes of the voters. They differ from `nodes` if an operator or healing has moved a member.
    /// - Throws: `RestoreFailure`.
    func complete(on nodes: [NodeName], managedSize: Int? = nil) async throws -> [NodeName] {
        var (voters, leader) = ([NodeName](), firstLeader?.place)
        var (progressAt, reportedAt, pause) = (ContinuousClock.now, ContinuousClock.now, Duration.milliseconds(25))
        if nodes.count > 1 { step("waiting for the members on \(nodes.map(\.description).joined(separator: ", "))") }
        if let (place, restored) = firstLeader {
            // The leader appends its configuration, a no-op, and a promotion for each other member. Waiting for those
            // entries only saves polls, so an error does not matter.
            try? await client.waitUntilApplied(restored + 1 + nodes.count, by: place, timeout: .seconds(2))
        }
        do {
            while true {
                let members = try await currentMembers(asking: &leader)
                let present = members.voters.filter { $0.uid != members.move?.new }.map(\.id.node)
                if present.count >= nodes.count {
                    if leader == nil { try await checkIdentity() }
                    if let managedSize, !members.isManaged {
                        try await retrying.run("the size of \(name) to be stored") {
                            try await client.anyCluster(name).resize(to: managedSize, timeout: Self.timeout)
                        }
                    }
                    return nodes.filter(present.contains) + present.filter { !nodes.contains($0) }
                }
                if present.count > voters.count { progressAt = .now }
                voters = present
                let progress = "\(name) has \(voters.count) of \(nodes.count) voters"
                guard .now < progressAt + Self.copyTime else { throw FlotillaError(.outcomeUnknown, progress) }
                if reportedAt + .seconds(10) <= .now {
                    try await checkIdentity()
                    report("waiting: \(progress)")
                    reportedAt = .now
                }
                try await addMissingMember(to: members, on: nodes)
                // Poll, because the protocol has no request that waits for a new voter.
                try await Task.sleep(for: pause)
                pause = min(pause * 2, .milliseconds(200))
            }
        } catch let error as FlotillaError where error.code == .deleted {
            throw RestoreFailure(cause: error, advice: "See `flotilla cluster list`.")
        } catch {
            throw RestoreFailure(
                cause: error,
                advice: """
                    The restored cluster \(name) was kept, and has all data. Don't restore it again. `flotilla cluster list` \
                    shows why it lacks voters.
                    """)
        }
    }

    private var retrying: Retrying { Retrying(timeout: Self.copyTime, report: report) }

    /// Returns the members according to `leader`. If that member does not respond as the leader, sets `leader` to `nil`,
    /// and asks the leader of whichever cluster has the name.
    private func currentMembers(asking leader: inout ServerPlace?) async throws -> ClusterConfiguration {
        // The error needs no report, because the search by name follows.
        if let leader, let list = try? await client.members(ledBy: leader, timeout: .seconds(1)) {
            return list.configuration
        }
        leader = nil
        return try await retrying.run("the members of \(name)") {
            try await client.anyCluster(name).members(timeout: Self.timeout).configuration
        }
    }

    /// Throws if the name now belongs to a later cluster.
    private func checkIdentity() async throws {
        let found = try await retrying.run("the leader of \(name)") {
            let found = try await client.anyCluster(name).location(waiting: true, timeout: Self.timeout).cluster
            guard found != replaced else {
                throw FlotillaError(.noLeader, "a member of the previous cluster has not learned of its deletion yet")
            }
            return found
        }
        guard found != cluster else { return }
        throw FlotillaError(.deleted, "the restored cluster \(name) (\(cluster)) was replaced by another cluster")
    }

    private func addMissingMember(to members: ClusterConfiguration, on nodes: [NodeName]) async throws {
        let present = members.members.filter { $0.role != .nonVoter }.map(\.id.node)
        guard !members.isManaged, members.move == nil, present.count < nodes.count,
            let node = nodes.first(where: { !present.contains($0) })
        else { return }
        try await checkIdentity()
        step("adding \(name)@\(node)")
        do { _ = try await client.anyCluster(name).addMember(on: node, timeout: Self.timeout) } catch let error
            as FlotillaError
            where [.clusterChangeNotPermitted, .alreadyMember].contains(error.code)
        {
            // Another change is in progress, and the caller looks at the members again.
        }
    }
}
