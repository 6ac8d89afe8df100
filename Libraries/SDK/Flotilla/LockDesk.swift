import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Synchronization

/// What a task hears about the lock that it wants or holds.
enum LockNews: Sendable {
    /// It may ask the cluster: the client's earlier tasks are in the cluster's line, or gone.
    case turn
    /// The cluster has granted the lock to the client's session.
    case granted(Locks.Granted)
    /// Messages of the cluster may be lost, or the client has another session.
    case interrupted
    /// A time has come that the task has asked for.
    case timeIsOver
    /// The cluster tells nothing more, or the client is being shut down.
    case ended(FlotillaError)
}

/// Puts the tasks of one client in line for the locks of a cluster, in the order in which they came, and hands them the
/// cluster's messages.
///
/// A task with a ticket waits at the cluster, so that the order holds among all clients. A cluster of version 0 knows only
/// one claim for each session, so there the later tasks wait here.
final class LockDesk: Sendable {
    /// A task that wants a lock or holds it.
    fileprivate struct Place {
        enum Stage { case waitsHere, hasTurn, isInLine }

        var number: UInt64
        var inbox: AsyncStream<LockNews>.Continuation
        var stage = Stage.waitsHere
    }

    fileprivate struct State {
        /// In the order in which they came.
        var places: [String: [Place]] = [:]
        var lastNumber: UInt64 = 0
        /// How many places are in the cluster's line.
        var inLine = 0
        /// Whether the cluster's messages are being taken.
        var isListening = false
        /// Whether the cluster is known to have tickets.
        var hasTickets = false
    }

    /// With so many tasks in the cluster's lines, only the first task of each lock joins them. So one client does not use up
    /// the cluster's room for claims.
    fileprivate static let inLineMax = 256

    private let state = Mutex(State())

    // MARK: Tasks

    /// A task wants a lock. It is told when it has its turn.
    ///
    /// - Returns: its number, and what it is told from now on.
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

    /// The cluster has a task's claim with a ticket, so the next task may ask.
    func noteInLine(_ lock: String, _ number: UInt64) {
        state.withLock { state in
            guard let position = state.position(of: number, at: lock) else { return }
            state.places[lock]?[position].stage = .isInLine
            state.inLine += 1
            state.passTurn(at: lock)
        }
    }

    /// A task has nothing to do with a lock any more, and the cluster has no claim of it.
    func leave(_ lock: String, _ number: UInt64) {
        state.withLock { state in
            guard let position = state.position(of: number, at: lock) else { return }
            if state.places[lock]?.remove(at: position).stage == .isInLine { state.inLine -= 1 }
            if state.places[lock]?.isEmpty == true { state.places[lock] = nil }
            state.passTurn(at: lock)
        }
    }

    /// Tells one task.
    func tell(_ news: LockNews, _ lock: String, _ number: UInt64) {
        state.withLock { state in
            _ = state.position(of: number, at: lock).map { state.places[lock]?[$0].inbox.yield(news) }
        }
    }

    // MARK: The cluster

    /// Takes the cluster's messages to the client's session from now on, unless that is being done.
    ///
    /// - Throws: `FlotillaError` when no session could be opened.
    func listen(to locks: ClusterClient<Locks>) async throws(FlotillaError) {
        guard !state.withLock({ $0.isListening }) else { return }
        let (_, messages) = try await locks.messages()
        let isFirst = state.withLock { state in
            defer { state.isListening = true }
            return !state.isListening
        }
        if isFirst { Task { await receiveMessages(messages) } }
    }

    /// Whether the cluster runs a version with tickets. It is asked until it does.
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
                // One that can't be read is followed by others; the end of the cluster is not.
                end = error
            }
        }
    }

    private func hear(_ message: SessionMessage<Locks>) {
        state.withLock { state in
            switch message {
            case .message(let granted, _):
                // Only the task that has its turn can have a claim without a ticket.
                let place = state.places[granted.lock]?.first {
                    granted.ticket == 0 ? $0.stage == .hasTurn : $0.number == granted.ticket
                }
                place?.inbox.yield(.granted(granted))
            case .interrupted: state.tellAskers(.interrupted)
            case .sessionChanged:
                // It may be another cluster of the same name.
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

    /// Gives the turn to the first task that is not in the cluster's line.
    fileprivate mutating func passTurn(at lock: String) {
        guard let position = places[lock]?.firstIndex(where: { $0.stage != .isInLine }),
            places[lock]?[position].stage == .waitsHere, position == 0 || inLine < LockDesk.inLineMax
        else { return }
        places[lock]?[position].stage = .hasTurn
        places[lock]?[position].inbox.yield(.turn)
    }

    /// Tells the tasks that may have asked the cluster.
    fileprivate func tellAskers(_ news: LockNews) {
        for places in places.values {
            for place in places.prefix(while: { $0.stage != .waitsHere }) { place.inbox.yield(news) }
        }
    }
}

extension FlotillaError {
    static let clientWasShutDown = FlotillaError(.shuttingDown, "the client was shut down")
}
