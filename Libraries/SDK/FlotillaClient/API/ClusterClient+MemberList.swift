import FlotillaMachine
import FlotillaWire
import NIOCore

extension ClusterClient {
    /// Sets the cluster's target number of voters, and lets the fleet choose the nodes that host them.
    ///
    /// The cluster becomes a *managed* cluster. The call returns when the target is stored. The leader then adds and
    /// removes members automatically.
    ///
    /// - Parameters:
    ///   - voters: The number of voters, from 1 to 15.
    ///   - timeout: The time limit for the whole call, or `nil` to use ``ClientConfiguration/timeout``.
    /// - Throws: `FlotillaError` with the code `invalidArgument` if `voters` is out of range, `unsupported` if the
    ///   upgrade of the cluster's nodes is not finished, or `outcomeUnknown` if no response arrived.
    public func resize(to voters: Int, timeout: Duration? = nil) async throws {
        guard (1...Limits.members).contains(voters) else {
            throw FlotillaError(.invalidArgument, "\(voters) voters, a cluster has 1 to \(Limits.members)")
        }
        try await set(Intent(voters: voters, isManaged: true), client.deadline(timeout))
    }

    private func set(_ intent: Intent, _ deadline: NIODeadline) async throws {
        do { _ = try await locateForChange(deadline) } catch { throw error.orCancellation }
        while true {
            do {
                let response = try await sendToLeader(deadline, once: true) {
                    .healing(HealingRequest(.setIntent($0, intent), timeoutMilliseconds: deadline.millisecondsLeft))
                }
                guard case .memberChanged = response else { throw response.unexpected }
                return
            } catch let error as FlotillaError
                where error.code == .clusterChangeNotPermitted && deadline - .now() > .milliseconds(200)
            {
                try await client.pause(before: deadline)
            }
        }
    }

    /// Changes the cluster's membership to exactly one voter on each of the given nodes.
    ///
    /// The cluster becomes *pinned*, which means that the fleet no longer chooses its nodes.
    ///
    /// The call changes one member at a time. It moves members where possible, and adds members before it removes any,
    /// so the number of voters never falls below the smaller of the old and the new size. The data of a removed member
    /// remains on its node.
    ///
    /// If the call fails, some changes may already have taken effect. Repeat the call to continue.
    ///
    /// - Parameters:
    ///   - nodes: The names of 1 to 15 different nodes.
    ///   - timeout: The time limit for the whole call, including the time that new members need to catch up. Pass `nil`
    ///     to use ``ClientConfiguration/timeout``.
    /// - Throws: `FlotillaError` with the code `invalidArgument` if `nodes` is empty, is too long or contains a
    ///   duplicate. Also the errors of `addMember`, `moveMember`, `waitForVote` and `removeMember`.
    public func setMembers(_ nodes: [NodeName], timeout: Duration? = nil) async throws {
        guard (1...Limits.members).contains(nodes.count), Set(nodes).count == nodes.count else {
            throw FlotillaError(
                .invalidArgument, "a cluster has 1 to \(Limits.members) members on different nodes, not \(nodes)")
        }
        let deadline = client.deadline(timeout)
        var known = try await members(timeout: timeout).configuration
        do {
            var moved: Member?
            while try await stepOrPause(from: known, to: nodes, &moved, deadline) {
                known = try await members(timeout: client.timeLeft(until: deadline)).configuration
            }
        } catch let error as FlotillaError {
            let places = known.members.map { "\($0.id.node)\($0.isVoter ? "" : " (no vote)")" }.joined(separator: ", ")
            throw FlotillaError(
                error.code == .timeout ? .outcomeUnknown : error.code,
                "the members of \(name) were last on \(places): \(error.message)")
        }
    }

    /// Makes the next membership change. Pauses instead if an earlier change is not committed yet, or if another caller
    /// has already made the same change.
    ///
    /// - Returns: `false` if no change remains.
    private func stepOrPause(
        from configuration: ClusterConfiguration, to nodes: [NodeName], _ moved: inout Member?, _ deadline: NIODeadline
    ) async throws -> Bool {
        do { return try await step(from: configuration, to: nodes, &moved, deadline) } catch let error as FlotillaError
        {
            let passing: [FlotillaError.Code] = [.clusterChangeNotPermitted, .alreadyMember, .unknownMember]
            guard passing.contains(error.code), deadline - .now() > .milliseconds(200) else { throw error }
            try await client.pause(before: deadline)
            return true
        }
    }

    /// Makes the next membership change towards having exactly one voter on each of `nodes`.
    ///
    /// - Parameter moved: The old member of the most recent move to another node. Reset to `nil` when that member's
    ///   removal is known to be committed.
    /// - Returns: `false` if no change remains.
    private func step(
        from configuration: ClusterConfiguration, to nodes: [NodeName], _ moved: inout Member?, _ deadline: NIODeadline
    ) async throws -> Bool {
        let timeout = client.timeLeft(until: deadline)
        if configuration.isManaged {
            try await set(Intent(voters: nodes.count, isManaged: false), deadline)
            return true
        }
        if let old = configuration.move.flatMap({ configuration.member($0.old) }) {
            moved = old
            throw FlotillaError(.clusterChangeNotPermitted, "\(old.id) is still being moved")
        }
        if let old = moved, configuration.member(old.uid) == nil {
            guard try await confirmRemoval(of: old.uid, from: old.id.node, timeout: timeout) else { return true }
        }
        moved = nil
        let free = nodes.first { node in !configuration.members.contains { $0.id.node == node } }
        if configuration.formatLevel >= .moves, let free,
            let old = configuration.voters.first(where: { !nodes.contains($0.id.node) })
        {
            moved = old
            try await moveMember(old.uid, to: free, timeout: timeout)
            return true
        }
        for node in nodes {
            guard let member = configuration.members.first(where: { $0.id.node == node }), member.role != .nonVoter
            else {
                try await addMember(on: node, timeout: timeout)
                return true
            }
            guard !member.isVoter else { continue }
            try await waitForVote(of: member.uid, timeout: timeout)
            return true
        }
        guard let extra = configuration.members.first(where: { !nodes.contains($0.id.node) }) else { return false }
        try await removeMember(extra.id, timeout: timeout)
        return true
    }
}
