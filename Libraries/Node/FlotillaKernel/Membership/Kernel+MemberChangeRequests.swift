import FlotillaConsensus
import FlotillaStorage
import FlotillaWire
import NIOCore

/// A client's request to change the members that has to wait.
struct WaitingChange {
    var change: MemberChange
    /// Whether the client wants its answer only when the change is committed.
    var waits: Bool
    var ticket: RequestTicket
    /// How long the change may wait for the leader's permission, and then as long again for the voters.
    var patience: Duration
    /// When the first of these waits ends.
    var permittedBy: Instant
    /// The entry that a majority of the remaining voters must have on disk before another voter loses its vote; `nil`
    /// while the leader may change nothing.
    var probe: ProbeEntry?
}

/// An entry that changes nothing. A member that has it on disk was well after `askedAt`.
struct ProbeEntry {
    var index: LogIndex
    var term: Term
    var askedAt: Instant
}

/// Membership changes that clients ask for, and the check that a cluster can do without a voter.
///
/// For a moment a node that has just died still counts as up, and a node whose disk hangs answers all the same. If a
/// healthy voter were removed then, no majority might be left to elect a leader. So a majority of the remaining voters
/// must write a new entry to disk first.
extension Kernel {
    /// How long a change waits for the leader's permission, and as long again for the voters. It is also how long a
    /// probe counts: what voters wrote earlier says nothing about them now.
    private static let patience = Duration.seconds(5)

    /// Makes a change of the members as soon as it is possible and safe.
    ///
    /// The leader makes one change at a time, in the order of the requests. But a change that takes a vote away may be
    /// overtaken while it waits for the voters. A client that waits until its change is committed also waits for the
    /// changes before it; other clients get an error at once.
    func changeMembers(of server: HostedServer, _ change: MemberChange, waits: Bool, _ ticket: RequestTicket) {
        // The two waits leave a third of the client's time, so that it gets the reason before it gives up.
        let patience = min(Self.patience, (ticket.deadline - now) / 3)
        let asked = WaitingChange(
            change: change, waits: waits, ticket: ticket, patience: patience, permittedBy: now + patience)
        let hasToQueue = waits && !server.waitingChanges.isEmpty
        if let waiting = hasToQueue ? asked : makeIfPossible(asked, of: server) {
            server.waitingChanges.append(waiting)
        }
        trackTimeouts(of: server)
    }

    /// Makes the changes that are possible by now, and refuses those that have waited for too long.
    func retryWaitingChanges(of server: HostedServer) {
        let waiting = server.waitingChanges
        server.waitingChanges = []
        // A client whose connection is gone may have asked for another change since, so its old one is dropped.
        for change in waiting where links[change.ticket.link] != nil {
            if let change = makeIfPossible(change, of: server) { server.waitingChanges.append(change) }
        }
    }

    /// Makes or refuses a change.
    ///
    /// - Returns: the change if it has to wait; `nil` if the client has its answer.
    private func makeIfPossible(_ asked: WaitingChange, of server: HostedServer) -> WaitingChange? {
        var asked = asked
        guard now < asked.ticket.deadline else {
            respond(
                .error(FlotillaError(.timeout, "the members were not changed: the request timed out")),
                to: asked.ticket)
            return nil
        }
        if case .notPermitted? = server.core.membershipRefusal, asked.waits, now < asked.permittedBy {
            asked.probe = nil
            return asked
        }
        guard let voter = voterToLose(by: asked.change, in: server) else {
            // Either all voters keep their votes, or the attempt gives the reason for the refusal.
            makeChange(asked.change, of: server, waits: asked.waits, asked.ticket)
            return nil
        }
        guard let probe = asked.probe, probe.term == server.core.term else {
            return beginProbe(for: asked, without: voter, in: server)
        }
        let silent = votersLacking(probe, of: server, besides: voter)
        if isMinority(silent, of: server, besides: voter) {
            // This node may have stood still since the voters wrote the probe. Then they get another one.
            guard now < probe.askedAt + Self.patience else {
                return beginProbe(for: asked, without: voter, in: server)
            }
            makeChange(asked.change, of: server, waits: asked.waits, asked.ticket)
        } else if probe.askedAt + asked.patience <= now {
            respond(.error(noMajority(of: server, without: voter, silent: silent)), to: asked.ticket)
        } else {
            return asked
        }
        return nil
    }

    /// - Returns: the change with a new probe; `nil` if the client has its answer.
    private func beginProbe(
        for asked: WaitingChange, without voter: Member, in server: HostedServer
    ) -> WaitingChange? {
        do throws(FlotillaError) {
            guard now < asked.permittedBy + asked.patience else {
                throw FlotillaError(
                    .clusterChangeNotPermitted,
                    "the leader or the members of \(server.creation.clusterName) changed while this waited; try again")
            }
            try checkMajority(of: server, without: voter)
        } catch {
            respond(.error(error), to: asked.ticket)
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

    /// Whether a cluster can do without one of its voters. The first call begins a probe and returns `false`; the
    /// caller asks again.
    ///
    /// - Parameter successor: a member that must have written the probe.
    func canDoWithout(_ voter: Member, in server: HostedServer, with successor: ServerUID?) -> Bool {
        guard let probe = server.replacementProbe, probe.term == server.core.term,
            now < probe.askedAt + Self.patience
        else {
            server.replacementProbe = appendProbe(to: server)
            return false
        }
        let lacking = votersLacking(probe, of: server, besides: voter)
        guard isMinority(lacking, of: server, besides: voter), !lacking.contains(where: { $0.uid == successor }) else {
            return false
        }
        server.replacementProbe = nil
        return true
    }

    /// The voter that loses its vote by a change; `nil` if there is none, if it is the only voter, or if the change
    /// will be refused anyway.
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

    /// - Returns: `nil` if the server can't append entries as a leader.
    private func appendProbe(to server: HostedServer) -> ProbeEntry? {
        guard case .success(let index) = server.core.propose(count: 1) else { return nil }
        var body = ByteBuffer()
        body.writeLittle(server.machineVersion.rawValue)
        append(.noop, body: body, at: index, for: server)
        markDirty(server)
        return ProbeEntry(index: index, term: server.core.term, askedAt: now)
    }

    /// The remaining voters that are down or do not have the probe on disk.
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
