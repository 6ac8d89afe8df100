import DequeModule
import FlotillaWire

/// Finds and numbers the changes of a node's members, so that an archiver can leave unchanged clusters alone.
///
/// Changes are found by comparison when a client asks. Replication therefore does no additional work.
struct ChangeJournal {
    /// The part of a member's summary whose changes are reported.
    struct Status: Equatable {
        var cluster: ChangeList.Cluster
        var uid: ServerUID
        var state: ServerSummary.State
        var term: Term
        var leader: ServerID?
        var configurationIndex: LogIndex
        var last: AppliedEntry
        var applied: LogIndex
    }

    private var statuses: [ServerUID: Status] = [:]
    /// The latest changes, of which the last has the number `number`.
    private var changes: Deque<ChangeList.Cluster> = []
    private var number: UInt64 = 0

    /// Records a change for each member that is new, missing or different since the previous call.
    mutating func compare(with members: [Status]) {
        for member in members where statuses[member.uid] != member {
            statuses[member.uid] = member
            record(member.cluster)
        }
        guard statuses.count > members.count else { return }
        for uid in Set(statuses.keys).subtracting(members.map(\.uid)).sorted() {
            if let gone = statuses.removeValue(forKey: uid) { record(gone.cluster) }
        }
    }

    /// Returns the changes that follow the change with the number `old`. The list has no clusters if `old` is `nil`,
    /// unknown or too old.
    func list(after old: UInt64?) -> ChangeList {
        guard let old, old <= number, number - old <= UInt64(changes.count) else {
            return ChangeList(number: number, clusters: nil)
        }
        return ChangeList(number: number, clusters: Array(changes.suffix(Int(number - old))))
    }

    private mutating func record(_ cluster: ChangeList.Cluster) {
        number += 1
        changes.append(cluster)
        if changes.count > Limits.listedChanges { changes.removeFirst() }
    }
}
