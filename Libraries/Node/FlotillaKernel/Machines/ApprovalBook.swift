import FlotillaMachine
import FlotillaStorage
import FlotillaWire

/// Up to which versions clusters may run their machines, as far as this node knows.
///
/// An approved version only ever rises, and overrides one that is merely assumed. Of two assumed versions the lower one
/// counts: a node that joins with newer code must not decide for those that were there before.
struct ApprovalBook {
    private var approvals: [String: Approval] = [:]
    /// What is on disk; `nil` if nothing is.
    private(set) var saved: [Approval]?
    /// What is being written.
    private(set) var saving: [Approval]?
    /// Whether some servers from before this start have not yet shown which version they run.
    var awaitsRunningVersions: Bool
    /// Requests that wait until everything is on disk.
    var waiters = WaitList<Void>()

    /// The approvals at the start of a node.
    ///
    /// - Parameters:
    ///   - node: what recovery has found on disk.
    ///   - isManual: whether an operator approves versions. If not, clusters may already run all that the code can run.
    ///     So the highest version counts as approved, also for a later start at which an operator decides.
    init(_ node: RecoveredNode, isManual: Bool, _ registry: MachineRegistry) {
        saved = node.approvals
        awaitsRunningVersions = isManual && saved == nil && !node.servers.isEmpty
        if isManual { for approval in saved ?? [] { approvals[approval.machine] = approval } }
        // A node with an empty disk has no earlier release to return to.
        let isAssumed = isManual && saved == nil && node.isFresh
        for name in registry.names {
            guard approvals[name] == nil, let own = registry.versions(of: name) else { continue }
            let version = isManual && !isAssumed ? own.lowerBound : own.upperBound
            approvals[name] = Approval(machine: name, version: version, isAssumed: isAssumed)
        }
    }

    /// The highest approved version; `nil` if nothing is known of the machine.
    func version(of machine: String) -> MachineVersion? { approvals[machine]?.version }

    /// All approvals, in the order of the machines' names.
    var all: [Approval] { approvals.values.sorted { $0.machine < $1.machine } }

    /// Takes in what another node, an operator or a server says.
    ///
    /// - Returns: whether anything has changed.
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

    /// Whether everything is on disk.
    var isSaved: Bool { saved == all }

    /// Returns what is to be written next; `nil` if nothing is, or a write is under way.
    mutating func beginSave() -> [Approval]? {
        // If the node was killed after a write that came too early, versions that servers show later would never be
        // approved.
        guard saving == nil, !isSaved, !awaitsRunningVersions || !waiters.isEmpty else { return nil }
        saving = all
        return saving
    }

    /// Called when a write has succeeded or failed.
    mutating func saveEnded(_ isDone: Bool) {
        if isDone { saved = saving }
        saving = nil
    }
}
