import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A client's request for a membership change that the leader cannot make yet.
struct WaitingChange {
    var change: MemberChange
    /// Whether the client wants the response only after the change is committed.
    var waits: Bool
    var ticket: RequestTicket
    /// The time limit for each of the request's two waits: first until the leader may change the membership, and then
    /// until the remaining voters have stored the probe entry.
    var timeout: Duration
    /// The deadline for the wait until the leader may change the membership.
    var permittedBy: Instant
    /// The no-op entry that a majority of the remaining voters must make durable before a voter is removed or demoted.
    /// `nil` while the leader may not change the membership.
    var probe: ProbeEntry?
}

/// A no-op entry that tests the health of the voters. A member that has made the entry durable was working at some time
/// after `askedAt`.
struct ProbeEntry {
    var index: LogIndex
    var term: Term
    var askedAt: Instant
}

/// Handles clients' requests for membership changes, and checks that a cluster keeps a working majority before a voter
/// is removed.
///
/// A node that has just crashed is briefly still considered up, and a node whose disk hangs still responds to pings.
/// Removing a healthy voter at such a time could leave no majority to elect a leader. A majority of the remaining
/// voters must therefore first make a new no-op entry, the *probe*, durable.
extension Kernel {
    /// The maximum time that a change waits until the leader may change the membership, and again until the voters have
    /// stored the probe entry. A probe also expires after this time, because an old write does not prove that a voter
    /// is still working.
    private static let timeout = Duration.seconds(5)

    /// Makes a membership change as soon as the change is possible and safe.
    ///
    /// The leader makes one change at a time, in request order. However, a change that removes or demotes a voter can
    /// be overtaken while it waits for the remaining voters. If `waits` is `true`, the request also waits for earlier
    /// changes to finish. Otherwise the request fails immediately while another change is in progress.
    func changeMembers(of server: HostedServer, _ change: MemberChange, waits: Bool, _ ticket: RequestTicket) {
        // Limit each of the two waits to a third of the request's timeout, so that the client receives the reason for a
        // failure before it times out.
        let timeout = min(Self.timeout, (ticket.deadline - now) / 3)
        let asked = WaitingChange(
            change: change, waits: waits, ticket: ticket, timeout: timeout, permittedBy: now + timeout)
        let hasToQueue = waits && !server.fleet.waitingChanges.isEmpty
        if let waiting = hasToQueue ? asked : makeIfPossible(asked, of: server) {
            server.fleet.waitingChanges.append(waiting)
        }
        engine.trackTimeouts(of: server)
    }

    /// Makes the waiting membership changes that are now possible, and rejects the changes that have waited too long.
    func retryWaitingChanges(of server: HostedServer) {
        let waiting = server.fleet.waitingChanges
        server.fleet.waitingChanges = []
        // Drop the change of a client that has disconnected, because the client may have requested a different change
        // since then.
        for change in waiting where engine.links[change.ticket.link] != nil {
            if let change = makeIfPossible(change, of: server) { server.fleet.waitingChanges.append(change) }
        }
    }

    /// Makes or rejects a requested membership change, unless the change must wait.
    ///
    /// - Returns: The updated request if the change must wait, or `nil` if the change was made or rejected.
    private func makeIfPossible(_ asked: WaitingChange, of server: HostedServer) -> WaitingChange? {
        var asked = asked
        guard now < asked.ticket.deadline else {
            engine.respond(
                .error(FlotillaError(.timeout, "the members were not changed: the request timed out")),
                to: asked.ticket)
            return nil
        }
        if case .notPermitted? = server.core.membershipRefusal, asked.waits, now < asked.permittedBy {
            asked.probe = nil
            return asked
        }
        guard let voter = voterToLose(by: asked.change, in: server) else {
            // No probe entry is needed: either no voter is removed or demoted, or `makeChange` will reject the change
            // with the appropriate error.
            makeChange(asked.change, of: server, waits: asked.waits, asked.ticket)
            return nil
        }
        guard let probe = asked.probe, probe.term == server.core.term else {
            return beginProbe(for: asked, without: voter, in: server)
        }
        let silent = votersLacking(probe, of: server, besides: voter)
        if isMinority(silent, of: server, besides: voter) {
            // Append a new probe entry if the probe has expired, because this node may have been suspended since the
            // voters stored it.
            guard now < probe.askedAt + Self.timeout else {
                return beginProbe(for: asked, without: voter, in: server)
            }
            makeChange(asked.change, of: server, waits: asked.waits, asked.ticket)
        } else if probe.askedAt + asked.timeout <= now {
            engine.respond(.error(noMajority(of: server, without: voter, silent: silent)), to: asked.ticket)
        } else {
            return asked
        }
        return nil
    }

    /// Appends a probe entry to test whether the remaining voters form a working majority without `voter`.
    ///
    /// - Returns: The request with its new probe, or `nil` if the request was completed or rejected instead.
    private func beginProbe(
        for asked: WaitingChange, without voter: Member, in server: HostedServer
    ) -> WaitingChange? {
        do throws(FlotillaError) {
            guard now < asked.permittedBy + asked.timeout else {
                throw FlotillaError(
                    .clusterChangeNotPermitted,
                    "the leader or the members of \(server.creation.clusterName) changed while this waited; try again")
            }
            try checkMajority(of: server, without: voter)
        } catch {
            engine.respond(.error(error), to: asked.ticket)
            return nil
        }
        guard let probe = appendProbe(to: server) else {
            makeChange(asked.change, of: server, waits: asked.waits, asked.ticket)
            return nil
        }
        var asked = asked
        asked.probe = probe
        return asked
    }

    /// Returns whether the leader can safely remove `old` now: a majority of the other voters must be up and able to
    /// write to disk. The check is asynchronous, so the first call for a voter returns `false` and the caller must
    /// retry.
    ///
    /// - Parameter successor: a member that must be among the members that are able to write.
    func mayRemove(_ old: Member, from server: HostedServer, for successor: ServerUID? = nil) -> Bool {
        server.core.membershipRefusal == nil && missingMajority(of: server, without: old) == nil
            && (!old.isVoter || canDoWithout(old, in: server, with: successor))
    }

    /// Returns whether the cluster has a working majority without `voter`. The first call appends a probe entry and
    /// returns `false`. The caller must call again until the remaining voters have made the probe durable.
    ///
    /// - Parameter successor: A voter that must be among the voters that have stored the probe.
    private func canDoWithout(_ voter: Member, in server: HostedServer, with successor: ServerUID?) -> Bool {
        guard let probe = server.fleet.replacementProbe, probe.term == server.core.term,
            now < probe.askedAt + Self.timeout
        else {
            server.fleet.replacementProbe = appendProbe(to: server)
            return false
        }
        let lacking = votersLacking(probe, of: server, besides: voter)
        guard isMinority(lacking, of: server, besides: voter), !lacking.contains(where: { $0.uid == successor }) else {
            return false
        }
        server.fleet.replacementProbe = nil
        return true
    }

    /// Returns the voter that `change` removes or demotes. Returns `nil` if the change affects no voter, if the cluster
    /// has only one voter, or if the change will be rejected anyway.
    private func voterToLose(by change: MemberChange, in server: HostedServer) -> Member? {
        guard server.core.membershipRefusal == nil, server.core.configuration.voters.count > 1 else { return nil }
        return server.core.configuration.voters.first { voter in
            switch change {
            case .remove(let id): voter.id == id
            case .add(let node, let role): voter.id.node == node && role != .voter
            case .move(let uid, let node):
                server.core.configuration.move == .init(old: uid, new: voter.uid)
                    && server.core.configuration.member(uid)?.id.node == node
            }
        }
    }

    /// Appends a no-op entry that tests which voters can write to disk.
    ///
    /// - Returns: The entry, or `nil` if `server` is not a leader that can append entries.
    private func appendProbe(to server: HostedServer) -> ProbeEntry? {
        engine.proposeNoop(by: server).map { ProbeEntry(index: $0, term: server.core.term, askedAt: now) }
    }

    /// Returns the voters, other than `voter`, that are down or have not made the probe entry durable.
    private func votersLacking(_ probe: ProbeEntry, of server: HostedServer, besides voter: Member) -> [Member] {
        let others = server.core.peerOverview
        return server.core.configuration.voters.filter { member in
            guard member.uid != voter.uid else { return false }
            guard member.uid != server.uid else { return server.core.durableIndex < probe.index }
            return !others.contains { $0.uid == member.uid && $0.isUp && $0.match >= probe.index }
        }
    }

    private func isMinority(_ members: [Member], of server: HostedServer, besides voter: Member) -> Bool {
        server.core.configuration.removing(voter.uid).hasMajority { !members.map(\.uid).contains($0) }
    }
}
