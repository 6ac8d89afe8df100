import FlotillaConsensus
import FlotillaWire

/// Decides how a leader helps *starved* members, which lack the memory or disk space to catch up.
///
/// A starved member cannot apply the deletions that would free its resources. Once the cluster's current data would fit
/// on the member's node in place of the member, the leader takes a snapshot, and then replaces the member with an empty
/// member on the same node. Until then, the member keeps its vote and its data.
package struct StarvedMembers: Sendable {
    package enum Step: Equatable, Sendable { case wait, takeSnapshot, replace }

    /// The size, applied index and snapshot index of the cluster's leader.
    package struct Leader: Sendable {
        let size: MemberSize
        let applied: LogIndex
        let snapshot: LogIndex

        package init(size: MemberSize, applied: LogIndex, snapshot: LogIndex) {
            self.size = size
            self.applied = applied
            self.snapshot = snapshot
        }
    }

    private struct Stall {
        let member: ServerUID
        let applied: LogIndex
        let since: Instant
        /// The leader's applied index when the cluster's data became small enough to fit on the node of the member that
        /// has run out of resources. `nil` while the data is too large for that node.
        var fitsSince: LogIndex?
    }

    /// How long a member must have applied no entries before it may be replaced.
    private static let timeout = Duration.seconds(10)
    /// How long a node may need to free the disk space of replaced members.
    private static let freeingTime = Duration.seconds(60)
    /// The minimum time before a replacement member is itself replaced, unless the cluster's data has shrunk by a
    /// quarter. Sizes are estimates, so the replacement may run out of resources too.
    private static let backOff = Duration.seconds(600)

    private var stalls: [NodeID: Stall] = [:]
    private var replaced: [NodeID: (member: ServerUID, bytes: Int, at: Instant)] = [:]

    package init() {}

    package mutating func step(for report: StarvationReport, from node: NodeID, leader: Leader, at now: Instant) -> Step
    {
        let member = report.member.server
        var stall = Stall(member: member, applied: report.applied, since: now)
        if let known = stalls[node], known.member == member, known.applied == report.applied { stall = known }
        let fits = leader.size - report.capacity == .zero
        stall.fitsSince = fits ? stall.fitsSince ?? leader.applied : nil
        stalls[node] = report.applied < leader.applied ? stall : nil
        guard let index = stall.fitsSince, now - stall.since >= Self.timeout else { return .wait }
        // Make the leader take a new snapshot before it replaces the member. An older snapshot, or the whole log, would
        // still contain data that has since been deleted, and might not fit on the member's node.
        guard leader.snapshot >= index else { return .takeSnapshot }
        guard leader.size.diskBytes >= report.spareDiskBytes else { return .wait }
        let bytes = leader.size.memoryBytes + leader.size.diskBytes
        if let last = replaced[node], last.member != member, now - last.at < Self.backOff, bytes >= last.bytes / 4 * 3 {
            return .wait
        }
        replaced[node] = (member, bytes, now)
        return .replace
    }

    /// Whether a node is expected to have free disk space soon, because the leader has just replaced the node's member
    /// that had run out of resources.
    package func isFreeingSpace(on node: NodeID, at now: Instant) -> Bool {
        replaced[node].map { now - $0.at < Self.freeingTime } ?? false
    }
}
