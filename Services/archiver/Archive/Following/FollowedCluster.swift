import FlotillaClient
import FlotillaWire
import Foundation
import Synchronization

/// The state shared by the tasks that archive one cluster: the cluster's latest status, and the progress of the backup.
final class FollowedCluster: Sendable {
    /// When the archive was last known to have everything that the cluster had committed.
    struct Freshness: Equatable {
        /// When the archive last had all committed entries in a snapshot, or in a snapshot plus a log that was too
        /// short to justify a new snapshot.
        var snapshot: Date
        /// When the archive last had all committed entries, whether in a snapshot or in the log.
        var log: Date
    }

    /// The progress of reading the cluster's log.
    struct LogReading {
        /// The last entry that has been read; `nil` before the first attempt.
        var last: LogIndex?
        /// Whether the next entries can't be archived.
        var isStuck = false
    }

    private struct Use {
        var isGivenUp: @Sendable (ClusterView) -> Bool
        var cancel: @Sendable () -> Void
    }

    private struct State {
        var view: ClusterView
        var freshness: Freshness
        /// The oldest observed end of the leader's log that has not been archived yet.
        var unreached: LogMark?
        var reading = LogReading()
        var neededSnapshot: LogIndex?
        var uses: [UUID: Use] = [:]
    }

    let id: ClusterID
    let name: ClusterName
    /// Wakes the snapshot task when a snapshot may be due, or when the cluster no longer exists.
    let wakeSignal = Signal()
    /// Wake the tasks that read and hold the log of an idle cluster.
    let readSignal = Signal()
    let holdSignal = Signal()
    private let state: Mutex<State>
    private let retired = Atomic(false)

    /// Creates the state for a cluster that the archiver starts to track.
    ///
    /// - Parameter archived: the end of the cluster's existing backup. The backup's age is measured from there, so
    ///   restarting the archiver does not reset the age.
    init(_ view: ClusterView, archived: ArchivedEnd, now: Date = .now) {
        (id, name) = (view.id, view.name)
        let snapshot = min(now, archived.snapshotTime ?? now)
        let log = min(now, max(snapshot, archived.coveredTime ?? snapshot))
        state = Mutex(State(view: view, freshness: Freshness(snapshot: snapshot, log: log)))
    }

    var view: ClusterView { state.withLock { $0.view } }
    var freshness: Freshness { state.withLock { $0.freshness } }

    /// Stores the cluster's latest status and updates the age of its backup. Also cancels requests to members that are
    /// no longer suitable sources, and wakes the snapshot task if the cluster has changed.
    ///
    /// - Returns: an observed end of the leader's log that the archive has now reached, if there is one.
    func update(_ view: ClusterView, archived: ArchivedEnd) -> LogMark? {
        if archived.snapshot == nil { needSnapshot(from: .zero) }
        let isNew = self.view.moment != view.moment
        let (reached, givenUp) = state.withLock { state in
            state.view = view
            let reached = [view.mark, state.unreached].compactMap { $0 }.first { archived.includes($0.entry) }
            if let reached {
                state.freshness.log = reached.time
                state.unreached = nil
            }
            if state.unreached == nil, reached != view.mark { state.unreached = view.mark }
            return (reached, state.uses.values.filter { $0.isGivenUp(view) })
        }
        for use in givenUp { use.cancel() }
        if isNew { wakeLogTasks() }
        if archived.snapshot?.includes(view.goal) != true {
            wakeSignal.raise()
        } else if let mark = view.mark {
            noteSnapshot(at: mark)
        }
        return reached
    }

    /// Records that no node listed the cluster in the latest poll. No member is contacted until a node lists the
    /// cluster again.
    func noteAbsence() {
        state.withLock { $0.view = $0.view.withoutReports }
        wakeLogTasks()
    }

    // MARK: Snapshots

    /// Records that the archive has a snapshot that includes `mark.entry`, and therefore includes everything that the
    /// cluster had committed at `mark.time`.
    func noteSnapshot(at mark: LogMark) {
        state.withLock { $0.freshness.snapshot = max($0.freshness.snapshot, mark.time) }
    }

    /// Records that the next snapshot was postponed. The last snapshot is then considered as up to date as the archived
    /// log that follows it.
    func noteDeferredSnapshot() {
        state.withLock { $0.freshness.snapshot = max($0.freshness.snapshot, $0.freshness.log) }
    }

    /// The index that an archived snapshot must include before archiving of the log can continue; `nil` if no snapshot
    /// has been requested.
    var neededSnapshot: LogIndex? { state.withLock { $0.neededSnapshot } }

    /// Requests a snapshot that includes `index`, without waiting for the regular snapshot interval.
    func needSnapshot(from index: LogIndex) {
        state.withLock { $0.neededSnapshot = max(index, $0.neededSnapshot ?? .zero) }
        wakeSignal.raise()
    }

    // MARK: The log

    var reading: LogReading { state.withLock { $0.reading } }

    /// Makes the log tasks check whether the cluster is still idle.
    func wakeLogTasks() {
        readSignal.raise()
        holdSignal.raise()
    }

    /// Notes that the log has been read through `index`.
    func noteRead(through index: LogIndex) {
        guard reading.last != index else { return }
        state.withLock { $0.reading = LogReading(last: index) }
        holdSignal.raise()
    }

    /// Records that the cluster's next log entries can't be archived now. `noteRead(through:)` clears this state when
    /// more entries have been read.
    func noteLogIsStuck() { state.withLock { $0.reading.isStuck = true } }

    // MARK: Members

    /// Runs `body`, which sends requests to `server`. Cancels `body` if `isGivenUp` returns `true` for a later status
    /// of the cluster.
    ///
    /// - Throws: any error from `body`, or `FlotillaError` with `unreachable` if `body` was cancelled because of the
    ///   member's status.
    func use<Value: Sendable>(
        _ server: ServerPlace, until isGivenUp: @escaping @Sendable (ClusterView) -> Bool,
        _ body: @escaping @Sendable () async throws -> Value
    ) async throws -> Value {
        let (key, task) = (UUID(), Task(operation: body))
        let view = state.withLock { state in
            state.uses[key] = Use(isGivenUp: isGivenUp, cancel: { task.cancel() })
            return state.view
        }
        defer { state.withLock { $0.uses[key] = nil } }
        if view.isSilent(server) { task.cancel() }
        do {
            return try await withTaskCancellationHandler {
                try await task.value
            } onCancel: {
                task.cancel()
            }
        } catch  where task.isCancelled && (error is CancellationError || error is FlotillaError) {
            try Task.checkCancellation()
            throw FlotillaError(.unreachable, "\(server.id) does not answer, or has fallen behind")
        }
    }

    /// Whether the cluster is considered deleted, so that its archiving tasks must stop.
    var isRetired: Bool { retired.load(ordering: .acquiring) }

    func retire() {
        retired.store(true, ordering: .releasing)
        wakeSignal.raise()
    }
}
