import FlotillaClient
import FlotillaWire
import Foundation
import Synchronization

/// What the tasks that archive one cluster share: the latest survey, and how far they have come.
final class FollowedCluster: Sendable {
    /// When the archive was last known to have everything that the cluster had committed.
    struct Freshness: Equatable {
        /// In a snapshot, or in a log behind it that is too short for another.
        var snapshot: Date
        /// In a snapshot or in the log.
        var log: Date
    }

    /// How far the log is read.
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
        /// The oldest mark that the archive has not reached.
        var unreached: LogMark?
        var reading = LogReading()
        var neededSnapshot: LogIndex?
        var uses: [UUID: Use] = [:]
    }

    let id: ClusterID
    let name: ClusterName
    /// Raised when a snapshot may be due, or the cluster is gone.
    let wakeSignal = Signal()
    private let state: Mutex<State>
    private let retired = Atomic(false)

    /// - Parameter archived: what an earlier run has archived. Ages count from that, so a restart does not reset them.
    init(_ view: ClusterView, archived: ArchivedEnd, now: Date = .now) {
        (id, name) = (view.id, view.name)
        let snapshot = min(now, archived.snapshotTime ?? now)
        let log = min(now, max(snapshot, archived.coveredTime ?? snapshot))
        state = Mutex(State(view: view, freshness: Freshness(snapshot: snapshot, log: log)))
    }

    var view: ClusterView { state.withLock { $0.view } }
    var freshness: Freshness { state.withLock { $0.freshness } }

    /// Takes in a survey, and compares it with the archive.
    ///
    /// - Returns: a new mark that the archive has reached, if there is one.
    func update(_ view: ClusterView, archived: ArchivedEnd) -> LogMark? {
        if archived.snapshot == nil { needSnapshot(from: .zero) }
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
        if archived.snapshot?.includes(view.goal) != true {
            wakeSignal.raise()
        } else if let mark = view.mark {
            noteSnapshot(at: mark)
        }
        return reached
    }

    /// Notes that a survey did not find the cluster. No member is contacted until a survey finds it again.
    func noteAbsence() { state.withLock { $0.view = $0.view.withoutReports } }

    // MARK: Snapshots

    /// Notes that the archive has a snapshot that includes the mark's entry.
    func noteSnapshot(at mark: LogMark) {
        state.withLock { $0.freshness.snapshot = max($0.freshness.snapshot, mark.time) }
    }

    /// Notes that no snapshot is needed yet. The last one is as fresh as the log behind it.
    func noteDeferredSnapshot() {
        state.withLock { $0.freshness.snapshot = max($0.freshness.snapshot, $0.freshness.log) }
    }

    /// The log can only go on after a snapshot that includes this entry.
    var neededSnapshot: LogIndex? { state.withLock { $0.neededSnapshot } }

    /// Asks for a snapshot before the interval is over.
    func needSnapshot(from index: LogIndex) {
        state.withLock { $0.neededSnapshot = max(index, $0.neededSnapshot ?? .zero) }
        wakeSignal.raise()
    }

    // MARK: The log

    var reading: LogReading { state.withLock { $0.reading } }

    /// Notes that the log has been read through `index`.
    func noteRead(through index: LogIndex) {
        state.withLock { state in
            if state.reading.last != index { state.reading = LogReading(last: index) }
        }
    }

    /// Notes that the log can't be archived now. The flag is cleared when more is read.
    func noteLogIsStuck() { state.withLock { $0.reading.isStuck = true } }

    // MARK: Members

    /// Runs `body`, which talks to one member, and cancels it if `isGivenUp` holds for a later survey.
    ///
    /// - Throws: what `body` throws, or `FlotillaError` with `unreachable` if the member was given up.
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

    /// Whether the cluster is gone.
    var isRetired: Bool { retired.load(ordering: .acquiring) }

    func retire() {
        retired.store(true, ordering: .releasing)
        wakeSignal.raise()
    }
}
