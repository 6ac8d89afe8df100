import FlotillaConsensus
import FlotillaKernel
import FlotillaWire
import Logging

/// Produces the log messages about new leaders and about clusters without a leader. Each report has only a few lines,
/// however many clusters are affected.
struct LeadershipReports {
    typealias Line = (level: Logger.Level, text: String)

    private static let interval = Duration.seconds(1)
    /// How long a cluster may be without a leader before a warning is logged. A normal election or node startup
    /// finishes within this time.
    private static let timeout = Duration.seconds(3)
    private static let reminderInterval = Duration.seconds(60)
    /// The maximum number of new leaders that are logged individually. A larger number is summarised in one line.
    private static let singleLinesMax = 5

    private var leaders: [ClusterName: (leader: ServerID, term: Term)] = [:]
    private var leaderlessSince: [ClusterName: Instant] = [:]
    /// The clusters that have been logged as having no leader. Each value is whether this node could reach a quorum of
    /// the cluster's voters at the last report.
    private var reported: [ClusterName: Bool] = [:]
    private var nextReminder = Instant(nanoseconds: 0)
    /// The time of the next report, or `nil` while all clusters have leaders and no change is expected.
    private var nextReport: Instant? = Instant(nanoseconds: 0)

    func isDue(at now: Instant) -> Bool { nextReport.map { $0 <= now } ?? false }

    /// Schedules a report, because a cluster may have lost its leader.
    mutating func expectChange(at now: Instant) { nextReport = nextReport ?? now + Self.interval }

    mutating func note(leader: ServerID?, term: Term, at now: Instant) {
        expectChange(at: now)
        // The internal catalogue has no valid cluster name, and is not reported.
        guard let leader, let cluster = try? ClusterName(leader.name) else { return }
        leaders[cluster] = (leader, term)
    }

    /// Returns the messages to log about new leaders and about clusters that have been without a leader for too long.
    ///
    /// - Parameter leaderless: The clusters without a known leader, and whether this node can reach a quorum of each
    ///   cluster's voters.
    mutating func report(leaderless: [ClusterName: Bool], at now: Instant) -> [Line] {
        nextReport = leaderless.isEmpty ? nil : now + Self.interval
        leaderlessSince = leaderless.keys.reduce(into: [:]) { $0[$1] = leaderlessSince[$1] ?? now }
        let lasting = leaderless.filter { now - (leaderlessSince[$0.key] ?? now) >= Self.timeout }
        // Between reminders, warn only about new outages and newly lost quorums. A restored quorum needs no warning,
        // because an election follows.
        let news =
            nextReminder <= now
            ? lasting : lasting.filter { reported[$0.key] == nil || reported[$0.key] == true && !$0.value }
        if news.count == lasting.count { nextReminder = now + Self.reminderInterval }
        let recovered = reported.keys.filter { lasting[$0] == nil && leaders[$0] != nil }
        defer { (reported, leaders) = (lasting, [:]) }
        return leaderLines
            + Self.line(.notice, "a leader is available again", recovered)
            + Self.line(.warning, "no leader, and this node reaches no quorum", news.filter { !$0.value }.keys)
            + Self.line(.warning, "no leader, although this node reaches a quorum", news.filter(\.value).keys)
    }

    private var leaderLines: [Line] {
        guard leaders.count > Self.singleLinesMax else {
            return leaders.sorted { $0.key < $1.key }.map {
                (.info, "\($1.leader) became the leader in term \($1.term)")
            }
        }
        let nodes = Dictionary(leaders.values.map { ($0.leader.node, 1) }, uniquingKeysWith: +)
        let counts = nodes.sorted { $0.key < $1.key }.map { "\($1) on \($0)" }
        return Self.line(.info, "new leaders (\(counts.abridged))", leaders.keys)
    }

    private static func line(_ level: Logger.Level, _ text: String, _ clusters: some Collection<ClusterName>) -> [Line]
    {
        guard !clusters.isEmpty else { return [] }
        let names = clusters.sorted().abridged
        return [
            (level, "\(clusters.count == 1 ? "cluster \(names)" : "\(clusters.count) clusters (\(names))"): \(text)")
        ]
    }
}
