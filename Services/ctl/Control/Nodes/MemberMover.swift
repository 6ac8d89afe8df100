import FlotillaClient
import FlotillaCommandLine
import FlotillaMachines
import FlotillaWire

/// The move of a cluster's member from one node to another.
struct MemberMove: Equatable, Sendable, CustomStringConvertible {
    var cluster: ClusterName
    var from: NodeName
    var to: NodeName

    var description: String { "\(cluster) from \(from) to \(to)" }
}

/// Moves one cluster's member off one node. The leader performs the move and records it in the Raft log. An interrupted
/// move therefore continues, and this type can wait for a move that another operator has started.
struct MemberMover: Sendable {
    /// How long to retry a membership change that the leader rejects, and how long a new member may take to start.
    static let timeout = Duration.seconds(10)

    /// Returns the error message for a member that no node can accept. `refusals` contains the reasons why individual
    /// nodes rejected the member.
    static func noFreeNode(_ name: ClusterName, _ from: NodeName, refusals: [String]) -> String {
        guard refusals.isEmpty else { return refusals.joined(separator: ", and ") }
        return "the cluster already has a member on every eligible node (to run with one member fewer: "
            + "\(command: "flotilla member remove \(name)@\(from) --delete"), or flotilla cluster resize)"
    }

    let client: FlotillaClient
    let planned: MemberMove
    /// Whether the old node is up. If it is down, the member's data stays on its disk.
    let isSourceUp: Bool
    /// The nodes to try if the planned node can't accept the member.
    let alternatives: MemberTargets?
    /// Receives a note if the old node fails before it has deleted the member's data.
    let context: ControlContext

    var name: ClusterName { planned.cluster }
    var from: NodeName { planned.from }
    var cluster: ClusterClient<Counter> { client.anyCluster(name) }

    /// Moves the member, and deletes its data on the old node.
    ///
    /// - Returns: the move, once the leader has confirmed the removal of the old member; `nil` if there was no member
    ///   to move.
    func run() async throws -> MemberMove? {
        var mayHaveBegun = false
        do { return try await run(&mayHaveBegun) } catch let error as FlotillaError
            where mayHaveBegun && ControlFailure.exitCode(error.code) == ControlFailure.unavailable
        {
            throw FlotillaError(.outcomeUnknown, "the move of \(planned) may still finish: \(error.message)")
        }
    }

    private func run(_ mayHaveBegun: inout Bool) async throws -> MemberMove? {
        var old: ServerUID?
        var new: Member?
        var refusals: [NodeName: String] = [:]
        var limit = ContinuousClock.now + Self.timeout
        while true {
            let members = try await cluster.members().configuration
            do {
                if let member = members.members.first(where: { $0.id.node == from }) {
                    guard members.formatLevel >= .moves else { return try await moveStepByStep(member, members) }
                    old = member.uid
                    if members.move == nil {
                        // If an earlier attempt added a new member, the leader has since cancelled that move. Record
                        // the reason, so that another node is chosen.
                        if let failed = new.take() { refusals[failed.id.node] = try await reasonForCancelling(failed) }
                        new = try await begin(member, members, &refusals)
                    }
                    mayHaveBegun = new != nil || members.move?.old == member.uid
                    new = try await awaitOpenMove(of: member.uid) ?? new
                    limit = .now + Self.timeout
                } else if try await deleteRemains(of: old, members) {
                    // Report no move unless the new member is in the cluster, because another operator may have removed
                    // the old member and thereby ended the move.
                    guard let new, members.member(new.uid) != nil else { return nil }
                    return MemberMove(cluster: name, from: from, to: new.id.node)
                }
            } catch let error as FlotillaError where error.isTransient && .now < limit {
                // Retry: another membership change is in progress, or the leader has changed. The next member list
                // shows whether the request took effect.
                if error.code == .outcomeUnknown { mayHaveBegun = true }
            }
            try await Task.sleep(for: .milliseconds(20))
        }
    }

    /// Asks the leader to start the move by adding the new member.
    ///
    /// - Returns: the new member; `nil` if the target node was rejected, in which case the reason is added to
    ///   `refusals`.
    private func begin(
        _ old: Member, _ members: ClusterConfiguration, _ refusals: inout [NodeName: String]
    ) async throws -> Member? {
        let target = try target(members, refusals)
        var new = old
        do { new.uid = try await cluster.moveMember(old.uid, to: target).member } catch let error as FlotillaError
            where error.code == .refused
        {
            refusals[target] = error.message
            return nil
        }
        new.id = ServerID(cluster: name, node: target)
        return new
    }

    func target(_ members: ClusterConfiguration, _ refusals: [NodeName: String]) throws -> NodeName {
        let nodes = members.members.map(\.id.node)
        let taken = nodes + refusals.keys
        guard taken.contains(planned.to) else { return planned.to }
        if let other = alternatives?.choose(for: name, leaving: from, besides: taken, apartFrom: nodes) { return other }
        let reasons = refusals.values.sorted() + (alternatives?.refusals(of: name, besides: taken) ?? [])
        throw FlotillaError(.refused, Self.noFreeNode(name, from, refusals: reasons))
    }

    /// Asks the leader why the move to `new` was cancelled. Returns a generic message if the leader has changed,
    /// because only the leader that cancelled the move knows the reason.
    private func reasonForCancelling(_ new: Member) async throws -> String {
        let leader = try await client.servers(named: try await cluster.members().leader).first
        return leader.flatMap { $0.obstacle.isEmpty ? nil : $0.obstacle } ?? "the move to \(new.id.node) was cancelled"
    }

    /// Waits until the leader has finished or cancelled the current move, even if another client started it.
    ///
    /// - Returns: the new member, if the move was that of `old`.
    private func awaitOpenMove(of old: ServerUID) async throws -> Member? {
        var found: Member?
        while true {
            let list = try await cluster.members()
            guard let move = list.configuration.move, let new = list.configuration.member(move.new) else {
                return found
            }
            if move.old == old { found = new }
            try await Task.sleep(for: .milliseconds(50))
        }
    }

    /// Deletes the cluster's leftover members on the old node, once the leader no longer lists a member there.
    ///
    /// - Returns: `false` if the leader does not confirm the removal.
    private func deleteRemains(of old: ServerUID?, _ members: ClusterConfiguration) async throws -> Bool {
        let id = ServerID(cluster: name, node: from)
        guard members.formatLevel >= .moves else {
            if isSourceUp { try await client.leaveAndDelete(id) }
            return true
        }
        let meant = try await cluster.location().cluster
        let found = isSourceUp ? try await askOldNode { try await client.servers(named: id) } : nil
        let remains = (found ?? []).filter { $0.cluster == meant }.map(\.uid)
        for uid in Set(remains + [old].compactMap { $0 }).sorted() {
            guard try await cluster.confirmRemoval(of: uid, from: from) else { return false }
            if remains.contains(uid) { try await askOldNode { try await client.deleteServer(id, uid: uid) } }
        }
        return true
    }

    /// Sends a request for the old member's data. Returns `nil` if the old node has failed, which does not undo the
    /// move.
    private func askOldNode<Value>(_ request: () async throws -> Value) async throws -> Value? {
        do { return try await request() } catch let error as FlotillaError
            where ControlFailure.exitCode(error.code) != ControlFailure.refused
        {
            let delete: SuggestedCommand = "flotilla server delete \(name)@\(from)"
            context.note(
                "the old data of \(name) may remain on node \(from): \(error.message). To delete it: \(delete)")
            return nil
        }
    }
}

extension FlotillaError {
    /// Whether a membership change that failed with this error may succeed in a moment, or has succeeded already.
    fileprivate var isTransient: Bool {
        [.clusterChangeNotPermitted, .alreadyMember, .unknownMember, .outcomeUnknown, .overwritten].contains(code)
    }
}
