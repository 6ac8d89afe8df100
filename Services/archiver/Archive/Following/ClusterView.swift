import FlotillaClient
import FlotillaWire
import Foundation

/// The Raft status that a running member reports.
struct MemberReport: Sendable {
    var place: ServerPlace
    var term: Term
    /// The last entry of the member's log, whether committed or not.
    var last: AppliedEntry
    var applied: LogIndex
    /// The leader that the member knows of, if any.
    var leader: ServerID?
    var hasVote = true
    /// How many voters the cluster has.
    var voters: Int
}

/// Proof that, at `time`, a cluster had committed nothing after `entry`.
struct LogMark: Equatable, Sendable {
    /// The last entry in the leader's log, which is an upper bound for the commit index.
    var entry: AppliedEntry
    /// A time just before the nodes were queried, by the archiver's clock.
    var time: Date
}

/// The state of a cluster according to one poll of all nodes: where its log ends, and which members to read from.
struct ClusterView: Sendable {
    let id: ClusterID
    let name: ClusterName
    /// The nodes of all members, including nodes that have not responded.
    let nodes: [NodeName]
    /// The end of the leader's log at the time of the poll; `nil` if no leader is confirmed by a majority.
    private(set) var mark: LogMark?
    /// The members that have responded, in order of preference as a source of backups: up-to-date followers, then the
    /// leader (which has the most load), then the other members.
    let sources: [ServerPlace]
    /// The entry that a new snapshot must include: the leader's last entry or, without a leader, the last entry that
    /// any member has applied.
    let goal: AppliedEntry
    /// When the survey that asked the members began.
    let moment: FleetChanges.Moment
    /// Whether another survey would give the same view unless a member changes: a leader is confirmed, and every
    /// follower that counts as up to date has applied the leader's last entry.
    let isSettled: Bool
    /// The leader and the followers that are up to date.
    private let current: Set<ServerUID>

    /// Creates the view from the status reports of the cluster's members.
    ///
    /// - Parameters:
    ///   - time: a time before any member was queried.
    ///   - previous: the end of the leader's log in the previous poll. A follower is up to date if it has applied that
    ///     entry.
    init(
        _ cluster: ClusterPage.Cluster, reports: [MemberReport], at time: Date, moment: FleetChanges.Moment = 0,
        previous: LogMark?
    ) {
        (id, name, nodes) = (cluster.id, cluster.name, cluster.members.map(\.node))
        let leader = Self.confirmedLeader(among: reports)
        let followers = reports.filter {
            guard let leader, $0.place != leader.place else { return false }
            return $0.leader == leader.place.id && $0.applied >= previous?.entry.index ?? .zero
        }
        let first = (followers + [leader].compactMap { $0 }).map(\.place)
        let rest = reports.filter { !first.contains($0.place) }.sorted { $0.applied > $1.applied }
        mark = leader.map { LogMark(entry: $0.last, time: time) }
        sources = first + rest.map(\.place)
        goal = leader?.last ?? AppliedEntry(index: rest.first?.applied ?? .zero, term: .zero)
        current = Set(first.map(\.uid))
        isSettled = leader.map { leader in followers.allSatisfy { $0.applied >= leader.last.index } } ?? false
        self.moment = moment
    }

    /// Returns the view of the same cluster, which is known to have been unchanged at `time`.
    func confirmed(at time: Date) -> ClusterView {
        var view = self
        view.mark = mark.map { LogMark(entry: $0.entry, time: max($0.time, time)) }
        return view
    }

    /// A view of the same cluster in which no member has responded.
    var withoutReports: ClusterView {
        let members = nodes.map { ServerID(cluster: name, node: $0) }
        let row = ClusterPage.Cluster(id: id, name: name, machine: "", leader: nil, members: members)
        return ClusterView(row, reports: [], at: .now, previous: nil)
    }

    /// Returns the leader with the highest term, provided that a majority of the voters know of no later term. The
    /// check is needed because a partitioned member may still believe that it is the leader.
    private static func confirmedLeader(among reports: [MemberReport]) -> MemberReport? {
        guard let leader = reports.filter({ $0.leader == $0.place.id }).max(by: { $0.term < $1.term }) else {
            return nil
        }
        return reports.count { $0.hasVote && $0.term <= leader.term } * 2 > leader.voters ? leader : nil
    }

    /// Returns whether `server` has failed to respond while at least one other member has responded.
    func isSilent(_ server: ServerPlace) -> Bool { !sources.isEmpty && !sources.contains(server) }

    /// Returns whether `server` is unresponsive or lagging while another member would be a better source.
    func isBehind(_ server: ServerPlace) -> Bool {
        isSilent(server) || !current.isEmpty && !current.contains(server.uid)
    }
}

extension AppliedEntry {
    /// Returns whether a state that was applied through this entry includes `other`, or the entry that has replaced
    /// `other`.
    ///
    /// The terms are compared too, because a cluster that has lost entries has a shorter log than before, with a later
    /// term.
    func includes(_ other: AppliedEntry) -> Bool { index >= other.index && term >= other.term }
}
