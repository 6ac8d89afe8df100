/// The metrics of nodes, peers and members by which the health of a fleet is judged. The code that reports such a
/// metric and the code that reads it both use this type, so that they can't disagree about a name.
package enum HealthMetric: String, Sendable {
    case appliedIndex = "applied_index"
    case candidateDisk = "candidate_disk"
    case catalogueUnreachable = "catalogue_unreachable"
    case catalogueVote = "catalogue_vote"
    case catalogueVoters = "catalogue_voters"
    case commitIndex = "commit_index"
    case connections
    case dataDiskFull = "data_disk_full"
    case differencesTotal = "differences_total"
    case diskStalled = "disk_stalled"
    case drained
    case durableIndex = "durable_index"
    case growthRefused = "growth_refused"
    case intendedVoters = "intended_voters"
    case liveBytes = "live_bytes"
    case lostServers = "lost_servers"
    case maxConnections = "max_connections"
    case maxOperatorConnections = "max_operator_connections"
    case membersDiffer = "members_differ"
    case oldestCommandNanoseconds = "oldest_command_nanoseconds"
    case operatorConnections = "operator_connections"
    case outOfRoom = "out_of_room"
    case queueBytes = "queue_bytes"
    case queueBytesMax = "queue_bytes_max"
    case queueDeadLetters = "queue_dead_letters"
    case queueMessagesDelayed = "queue_messages_delayed"
    case queueMessagesHeld = "queue_messages_held"
    case queueMessagesMax = "queue_messages_max"
    case queueMessagesReady = "queue_messages_ready"
    case recentRestarts = "recent_restarts"
    case refusedGrowthBytes = "refused_growth_bytes"
    case short
    case slowCallNanoseconds = "slow_call_nanoseconds"
    case snapshotFailing = "snapshot_failing"
    case stateBytes = "state_bytes"
    case term
    case treeMaxBytes = "tree_max_bytes"
    case treeUsedBytes = "tree_used_bytes"
    case walDiskFull = "wal_disk_full"
}

/// The values of ``NodeOverview/Server/state``.
package enum MemberStatus: String, Sendable {
    case follower, preCandidate, candidate, leader, nonVoter, promotable, removed, halted, stopped, lost
    /// A restore is loading the member.
    case staged
    case frozen
}

extension NamedValue {
    package init(_ metric: HealthMetric, _ value: UInt64) { self.init(metric.rawValue, value) }
}

extension NodeOverview {
    package subscript(metric: HealthMetric) -> UInt64? { self[metric.rawValue] }
}

extension NodeOverview.Peer {
    package subscript(metric: HealthMetric) -> UInt64? { self[metric.rawValue] }
}

extension NodeOverview.Server {
    /// The documented beginning of the note of a leader whose cluster can't be healed.
    package static let blockedPrefix = "blocked: "

    package subscript(metric: HealthMetric) -> UInt64? { self[metric.rawValue] }

    /// The member's state, or `nil` if only a later release knows the state.
    package var status: MemberStatus? { MemberStatus(rawValue: state) }
    package var isHealingBlocked: Bool { note.hasPrefix(Self.blockedPrefix) }
}
