import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// This node's record of the highest version of each state machine that clusters are approved to run.
///
/// A node that starts with an empty data directory only *assumes* that its highest versions are approved. A real
/// approval never decreases, and overrides an assumed approval. Of two assumed approvals, the lower version wins, so
/// that a node that joins with newer code cannot approve an upgrade for the existing nodes.
struct ApprovalBook {
    private var approvals: [String: Approval] = [:]
    /// The approvals that are saved on disk, or `nil` if none have been saved.
    private(set) var saved: [Approval]?
    /// The approvals that are being written to disk, or `nil` if no write is running.
    private(set) var saving: [Approval]?
    /// Whether some recovered members are still replaying their logs, so that the state machine versions that they run
    /// are not known yet.
    var awaitsRunningVersions: Bool
    /// The requests that wait until all approvals are saved on disk.
    var waiters = WaitList<Void>()

    /// Creates the approvals with which a node starts.
    ///
    /// - Parameters:
    ///   - node: The state that recovery found on disk.
    ///   - isManual: Whether an operator must approve new versions. If not, clusters may already run any version that
    ///     the code supports, so the highest version is recorded as approved. That approval also holds if the node
    ///     later restarts with manual approval.
    init(_ node: RecoveredNode, isManual: Bool, _ registry: MachineRegistry) {
        saved = node.approvals
        awaitsRunningVersions = isManual && saved == nil && !node.servers.isEmpty
        if isManual { for approval in saved ?? [] { approvals[approval.machine] = approval } }
        // A node with an empty data directory has no earlier release to roll back to, so assume that its highest
        // versions are approved.
        let isAssumed = isManual && saved == nil && node.isFresh
        for name in registry.names {
            guard approvals[name] == nil, let own = registry.versions(of: name) else { continue }
            let version = isManual && !isAssumed ? own.lowerBound : own.upperBound
            approvals[name] = Approval(machine: name, version: version, isAssumed: isAssumed)
        }
    }

    /// Returns the highest approved version of the state machine, or `nil` if the state machine is unknown.
    func version(of machine: String) -> MachineVersion? { approvals[machine]?.version }

    /// All approvals, sorted by state machine name.
    var all: [Approval] { approvals.values.sorted { $0.machine < $1.machine } }

    /// Merges approvals that come from another node, from an operator or from the versions that local members run.
    ///
    /// - Returns: Whether any approval has changed.
    mutating func merge(_ others: [Approval]) -> Bool {
        var isNews = false
        for other in others {
            guard let own = approvals[other.machine] else {
                guard approvals.count < Limits.machinesPerNode else { continue }
                approvals[other.machine] = other
                isNews = true
                continue
            }
            let next = Self.join(own, other)
            if next != own { isNews = true }
            approvals[other.machine] = next
        }
        return isNews
    }

    private static func join(_ own: Approval, _ other: Approval) -> Approval {
        guard own.isAssumed == other.isAssumed else { return own.isAssumed ? other : own }
        return (own.version < other.version) == own.isAssumed ? own : other
    }

    // MARK: Saving

    /// Whether the current approvals are saved on disk.
    var isSaved: Bool { saved == all }

    /// Begins a save, and returns the approvals to write. Returns `nil` if no write is needed yet or a write is already
    /// running.
    mutating func beginSave() -> [Approval]? {
        // Unless a client is waiting, do not save before the recovered members' versions are known. If the node crashed
        // after such an early save, those versions would never be approved.
        guard saving == nil, !isSaved, !awaitsRunningVersions || !waiters.isEmpty else { return nil }
        saving = all
        return saving
    }

    /// Ends the running save. `isDone` says whether the write succeeded.
    mutating func saveEnded(_ isDone: Bool) {
        if isDone { saved = saving }
        saving = nil
    }
}
