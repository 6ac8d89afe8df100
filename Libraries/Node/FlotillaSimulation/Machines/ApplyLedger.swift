import FlotillaMachine
import FlotillaMachines
import FlotillaWire
import NIOCore

/// Records a hash of each cluster's state after each entry, taken from the first member that applies the entry. State
/// machine safety (Ongaro and Ousterhout 2014, figure 3) requires all other members to reach the same state.
///
/// `@unchecked Sendable` is safe because a simulation runs on one thread.
package final class ApplyLedger: @unchecked Sendable {
    private struct Line {
        var chain: UInt64
        var term: Term
        var owner: Int
    }

    private var lines: [String: [Line]] = [:]
    /// Called with a description of each violation.
    package var fail: (String) -> Void = { _ in }
    /// The member whose `DivergingCounter` miscounts, if there is one.
    var errant: DivergingCounter.Place?

    /// The simulated time that a state machine takes for one query. `worked` holds the time that each node has spent on
    /// queries in its current event-loop turn.
    var queryNanoseconds: UInt64 = 0
    var worked: [Int: UInt64] = [:]

    package init() {}

    func applied(_ cluster: String, _ index: LogIndex, term: Term, chain: UInt64, by owner: Int) {
        let position = Int(index.rawValue) - 1
        let count = lines[cluster]?.count ?? 0
        if position == count {
            lines[cluster, default: []].append(Line(chain: chain, term: term, owner: owner))
            return
        }
        guard position < count, let first = lines[cluster]?[position] else {
            return fail("node \(owner + 1) applies entry \(index) of \(cluster), where only \(count) were committed")
        }
        guard first.chain != chain else { return }
        fail(
            "the machines of \(cluster) differ after entry \(index): on node \(first.owner + 1) it was of term "
                + "\(first.term), on node \(owner + 1) of term \(term)")
    }

    /// Records that the cluster `copy` starts with the state of `cluster` after the entry at `index`.
    func copies(_ cluster: String, to copy: String, through index: LogIndex) {
        lines[copy] = lines[cluster].map { Array($0.prefix(Int(clamping: index.rawValue))) }
    }

    /// Checks the state that a node has restored from a snapshot at `index`.
    func restored(_ cluster: String, _ index: LogIndex, chain: UInt64, by owner: Int) {
        // Index zero wraps around to position -1, which the bounds check below rejects.
        let position = Int(truncatingIfNeeded: index.rawValue &- 1)
        guard let lines = lines[cluster], lines.indices.contains(position) else {
            return fail("node \(owner + 1) restores \(cluster) at entry \(index), which nobody has applied")
        }
        guard lines[position].chain != chain else { return }
        fail(
            "the state of \(cluster) that node \(owner + 1) restores at entry \(index) is not the one that node "
                + "\(lines[position].owner + 1) had there")
    }

    /// The name under which all nodes run the newest version of `Queue`.
    static let newestQueue = "newest-queue"

    /// Returns the registry of state machines for the node numbered `owner`. All state machines except
    /// `DivergingCounter` and `Ballast` are wrapped in `AuditedMachine`.
    ///
    /// - Parameters:
    ///   - highest: The newest version of any state machine that the node can run.
    ///   - absent: The name of a state machine that the node lacks.
    ///   - outgrown: The name of a state machine of which the node can run only version 1.
    package func machines(
        of owner: Int, highest: MachineVersion = 0, without absent: String? = nil, outgrowing outgrown: String? = nil
    ) -> MachineRegistry {
        var plain = MachineRegistry.shipped
        plain.register(AppendList.self, as: "list")
        plain.register(SilentCounter.self, as: SilentCounter.name)
        plain.register(proven: Queue.self, as: Self.newestQueue)
        let newest = [
            "list": highest, "queue": min(highest, Queue.versions.upperBound),
            "locks": min(highest, Locks.versions.upperBound), "tree": min(highest, Tree.versions.upperBound),
        ]
        var watched = MachineRegistry()
        for name in plain.names where name != absent {
            let versions: ClosedRange<MachineVersion> =
                switch name {
                case outgrown: 1...1
                case Self.newestQueue: Queue.versions.upperBound...Queue.versions.upperBound
                default: 0...(newest[name] ?? 0)
                }
            watched.register(name, versions: versions) { [plain, self] configuration in
                let machine = try plain.makeMachine(named: name, configuration: configuration)
                // Add a checksum of the settings to the ledger's key, to distinguish clusters that reuse a name. Such
                // clusters have different settings, and the first cluster's settings are empty.
                let checksum = configuration.settings.withUnsafeReadableBytes { Checksum.crc32c($0) }
                let mark = configuration.settings.readableBytes > 0 ? "'\(checksum)" : ""
                return AuditedMachine(
                    machine, versions: versions, cluster: configuration.cluster.description + mark, owner: owner,
                    ledger: self)
            }
        }
        watched.register(DivergingCounter.name) { [self] configuration in
            MachineHost(DivergingCounter(configuration, owner: owner, ledger: self))
        }
        watched.register(Ballast.self, as: Ballast.name)
        return watched
    }
}
