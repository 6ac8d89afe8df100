import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Synchronization

/// An event for a task that waits for a lock or holds a lock.
enum LockNews: Sendable {
    /// The task may now send its request to the cluster, because the client's earlier tasks for this lock are queued at
    /// the cluster or have finished.
    case turn
    /// The cluster has granted the lock to the client's session.
    case granted(Locks.Granted)
    /// Messages from the cluster may have been lost, or the client has opened a new session.
    case interrupted
    /// A timer that the task set with `LockClaim.wake(at:)` has fired.
    case timeIsOver
    /// No more messages will arrive from the cluster, or the client is shutting down.
    case ended(FlotillaError)
}

/// Queues one client's tasks for the locks of one cluster in order of arrival, and forwards the cluster's messages to
/// those tasks.
///
/// A task with a *ticket*, which is an ID for its claim, waits in the cluster's queue, so that the order holds across
/// all clients. State machine version 0 has no tickets and allows only one claim per session and lock, so later tasks
/// wait in this local queue instead.
final class LockDesk: Sendable {
    /// The queue entry of a task that waits for a lock or holds the lock.
    fileprivate struct Place {
        enum Stage { case waitsHere, hasTurn, isInLine }

        var number: UInt64
        var inbox: AsyncStream<LockNews>.Continuation
        var stage = Stage.waitsHere
    }

    fileprivate struct State {
        /// The tasks that wait for or hold each lock, in order of arrival, by lock name.
        var places: [String: [Place]] = [:]
        var lastNumber: UInt64 = 0
        /// The number of this client's tasks that are queued at the cluster, over all locks.
        var inLine = 0
        /// Whether a task is receiving the cluster's messages to the session.
        var isListening = false
        /// Whether the cluster is known to support tickets, which let one session queue several claims for a lock.
        var hasTickets = false
    }

    /// When this many tasks are queued at the cluster, only the first task for each lock may send its request. The
    /// limit keeps one client from exhausting the cluster's capacity for claims.
    fileprivate static let inLineMax = 256

    private let state = Mutex(State())

    // MARK: Local tasks

    /// Adds a task to the local queue of a lock. The task receives `turn` when it may send its request to the cluster.
    ///
    /// - Returns: The number that identifies the task, and the stream of the task's events.
    func enter(_ lock: String) -> (number: UInt64, news: AsyncStream<LockNews>) {
        let (news, inbox) = AsyncStream.makeStream(of: LockNews.self)
        let number = state.withLock { state in
            state.lastNumber += 1
            state.places[lock, default: []].append(Place(number: state.lastNumber, inbox: inbox))
            state.passTurn(at: lock)
            return state.lastNumber
        }
        return (number, news)
    }

    /// Records that the cluster has queued a task's claim, so that the next local task may send its request.
    func noteInLine(_ lock: String, _ number: UInt64) {
        state.withLock { state in
            guard let position = state.position(of: number, at: lock) else { return }
            state.places[lock]?[position].stage = .isInLine
            state.inLine += 1
            state.passTurn(at: lock)
        }
    }

    /// Removes a task from the local queue of a lock. The cluster must no longer have a claim of the task.
    func leave(_ lock: String, _ number: UInt64) {
        state.withLock { state in
            guard let position = state.position(of: number, at: lock) else { return }
            if state.places[lock]?.remove(at: position).stage == .isInLine { state.inLine -= 1 }
            if state.places[lock]?.isEmpty == true { state.places[lock] = nil }
            state.passTurn(at: lock)
        }
    }

    /// Sends an event to the task with the given number.
    func tell(_ news: LockNews, _ lock: String, _ number: UInt64) {
        state.withLock { state in
            _ = state.position(of: number, at: lock).map { state.places[lock]?[$0].inbox.yield(news) }
        }
    }

    // MARK: Messages from the cluster

    /// Starts receiving the cluster's messages to the client's session, unless a task already receives them.
    ///
    /// - Throws: `FlotillaError` if no session could be opened.
    func listen(to locks: ClusterClient<Locks>) async throws(FlotillaError) {
        guard !state.withLock({ $0.isListening }) else { return }
        let (_, messages) = try await locks.messages()
        let isFirst = state.withLock { state in
            defer { state.isListening = true }
            return !state.isListening
        }
        if isFirst { Task { await receiveMessages(messages) } }
    }

    /// Returns whether the cluster's state machine version supports tickets, which let one session queue several claims
    /// for a lock. Only a positive result is cached.
    func hasTickets(_ locks: ClusterClient<Locks>) async throws -> Bool {
        if state.withLock({ $0.hasTickets }) { return true }
        var unobserved = locks
        unobserved.observer = nil
        guard case .version(let version) = try await unobserved.query(.version), version > 0 else { return false }
        state.withLock { $0.hasTickets = true }
        return true
    }

    private func receiveMessages(_ messages: SessionMessages<Locks>) async {
        var iterator = messages.ignoringGracefulShutdown.makeAsyncIterator()
        var end = FlotillaError.clientWasShutDown
        while true {
            do throws(FlotillaError) {
                guard let message = try await iterator.next() else { return finish(end) }
                hear(message)
                end = .clientWasShutDown
            } catch {
                // Keep reading, because the message sequence continues after a message that cannot be decoded. Store
                // the error, so that waiting tasks receive it if the sequence finishes instead.
                end = error
            }
        }
    }

    private func hear(_ message: SessionMessage<Locks>) {
        state.withLock { state in
            switch message {
            case .message(let granted, _):
                // Ticket 0 means that the cluster does not support tickets (IDs of individual claims). The grant then
                // belongs to the only local task that has been allowed to request the lock.
                let place = state.places[granted.lock]?.first {
                    granted.ticket == 0 ? $0.stage == .hasTurn : $0.number == granted.ticket
                }
                place?.inbox.yield(.granted(granted))
            case .interrupted: state.tellAskers(.interrupted)
            case .sessionChanged:
                // Check again whether the cluster supports tickets (several claims per session and lock), because the
                // new session may belong to a different cluster with the same name.
                state.hasTickets = false
                state.tellAskers(.interrupted)
            case .applied: break
            }
        }
    }

    private func finish(_ end: FlotillaError) {
        state.withLock { state in
            state.isListening = false
            state.hasTickets = false
            state.tellAskers(.ended(end))
        }
    }
}

extension LockDesk.State {
    fileprivate func position(of number: UInt64, at lock: String) -> Int? {
        places[lock]?.firstIndex { $0.number == number }
    }

    /// Allows the first task that is not yet queued at the cluster to send its request, subject to `inLineMax`.
    fileprivate mutating func passTurn(at lock: String) {
        guard let position = places[lock]?.firstIndex(where: { $0.stage != .isInLine }),
            places[lock]?[position].stage == .waitsHere, position == 0 || inLine < LockDesk.inLineMax
        else { return }
        places[lock]?[position].stage = .hasTurn
        places[lock]?[position].inbox.yield(.turn)
    }

    /// Sends an event to every task that may have sent a request to the cluster.
    fileprivate func tellAskers(_ news: LockNews) {
        for places in places.values {
            for place in places.prefix(while: { $0.stage != .waitsHere }) { place.inbox.yield(news) }
        }
    }
}

extension FlotillaError {
    static let clientWasShutDown = FlotillaError(.shuttingDown, "the client was shut down")
}
