import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore

/// What one task does to get a lock.
struct LockClaim: Sendable {
    private static let pause = Duration.milliseconds(50)
    private static let longPause = Duration.seconds(1)

    let locks: ClusterClient<Locks>
    let lock: String
    let news: AsyncStream<LockNews>
    private let desk: LockDesk
    private let holder: String
    private let number: UInt64
    private let deadline: NIODeadline?
    /// `number`, or 0 if the cluster has no tickets.
    private var ticket: UInt64 = 0

    /// Wants a lock.
    ///
    /// - Parameters:
    ///   - holder: what `holder(of:)` calls this task.
    ///   - patience: how long to wait for others; `nil` for ever.
    init(_ lock: String, of locks: ClusterClient<Locks>, as holder: String, patience: Duration?) {
        self.locks = locks
        self.lock = lock
        self.holder = holder
        desk = locks.client.companion("locks \(locks.name)") { LockDesk() }
        deadline = patience.map { .now() + $0.timeAmount }
        (number, news) = desk.enter(lock)
    }

    /// Puts something into the task's own `news`.
    func tell(_ news: LockNews) { desk.tell(news, lock, number) }

    /// Has the task get `timeIsOver`. Unlike a sleeping task, the timer frees its memory when it is cancelled.
    func wake(at time: NIODeadline) -> Scheduled<Void> {
        locks.client.eventLoop.scheduleTask(deadline: time) { tell(.timeIsOver) }
    }

    // MARK: To get it

    /// Waits until the task holds the lock. If that fails, the claim is withdrawn.
    ///
    /// - Throws: `FlotillaError` with `timeout` if others held it for too long, or with the reason why the cluster can't be
    ///   asked; `CancellationError`.
    func acquire() async throws -> HeldLock {
        // A separate task, because a graceful shutdown must cancel the wait but not the caller.
        let waiting = Task { try await waitUntilHeld() }
        return try await withTaskCancellationHandler {
            try await limitingAtGracefulShutdown(to: locks.client.configuration.timeout, interrupt: waiting.cancel) {
                try await waiting.value
            }
        } onCancel: {
            waiting.cancel()
        }
    }

    private func waitUntilHeld() async throws -> HeldLock {
        let limit = deadline.map(wake)
        defer { limit?.cancel() }
        var claim = self
        var mayBeClaimed = false
        do {
            try await awaitTurn()
            try await desk.listen(to: locks)
            if try await desk.hasTickets(locks) { claim.ticket = number }
            return try await claim.awaitGrant(&mayBeClaimed)
        } catch {
            if mayBeClaimed { claim.withdraw() } else { desk.leave(lock, number) }
            try Task.checkCancellation()
            throw refusal(after: error)
        }
    }

    /// Others have the lock, and the task does not want to wait any longer.
    private struct TimeIsOver: Error {}

    /// The error for a caller that does not get the lock. It says that nothing was done, and is `timeout` only if others
    /// have the lock.
    private func refusal(after error: any Error) -> any Error {
        if error is TimeIsOver {
            return FlotillaError(.timeout, "timed out waiting for lock '\(lock)', which is held by another owner")
        }
        guard let error = error as? FlotillaError, error.code == .timeout || error.fate != .notApplied else {
            return error
        }
        return FlotillaError(.noLeader, "lock '\(lock)' was not acquired: \(error.message)", leader: error.leader)
    }

    private func awaitTurn() async throws {
        for await event in news {
            switch event {
            case .turn: return
            case .timeIsOver: throw TimeIsOver()
            default: break
            }
        }
        throw CancellationError()
    }

    /// The cluster's reply to a claim.
    private struct Standing {
        /// The token, if the claim holds the lock.
        var token: LogIndex?
        var index: LogIndex
        /// `SessionLife.session` before the cluster was asked. If the client still has that session, the claim is of it.
        var session: UInt64?
    }

    /// Waits until the cluster has granted the lock.
    ///
    /// - Parameter mayBeClaimed: becomes whether the cluster may have the claim.
    private func awaitGrant(_ mayBeClaimed: inout Bool) async throws -> HeldLock {
        var standing: Standing
        let session = await locks.sessionLife()?.session
        do { standing = try await ask() } catch {
            mayBeClaimed = ((error as? FlotillaError)?.fate ?? .notApplied) != .notApplied
            // If the session has ended meanwhile, so has the claim, and the cluster has just been heard.
            guard mayBeClaimed, session != nil, await locks.sessionLife()?.session != session else { throw error }
            standing = try await askAgain()
        }
        mayBeClaimed = true
        if ticket != 0 { desk.noteInLine(lock, number) }
        var events = news.makeAsyncIterator()
        while true {
            if let token = standing.token {
                let life = await locks.sessionLife()
                if let life, life.session == standing.session, life.end > .now() {
                    return HeldLock(claim: self, token: token, life: life)
                }
                // After a failure it takes a moment until it is sure that the session goes on.
                try await Task.sleep(for: Self.pause)
                standing = try await askAgain()
                continue
            }
            switch await events.next() {
            // A message about an earlier grant may come late.
            case .granted(let grant)?: if grant.index > standing.index { standing.token = grant.token }
            case .interrupted?: standing = try await askAgain()
            case .timeIsOver?: throw TimeIsOver()
            case .ended(let error)?: throw error
            case .turn?: break
            case nil: throw CancellationError()
            }
        }
    }

    /// Asks the cluster for the lock. To ask again changes nothing.
    private func ask() async throws -> Standing {
        let session = await locks.sessionLife()?.session
        let command: Locks.Command = ticket == 0 ? .acquire(lock) : .claim(lock, ticket: ticket, name: holder)
        let result = try await locks.observed(as: "acquire").process(command)
        switch result.reply {
        case .granted(let token): return Standing(token: token, index: result.index, session: session)
        case .waiting: return Standing(token: nil, index: result.index, session: session)
        case .full: throw FlotillaError(.busy, "the cluster \(locks.name) has reached its limit of lock owners")
        case .noSession, .released, .notHeld:
            throw FlotillaError(.internalError, "unexpected reply from the state machine")
        }
    }

    /// The same for a task that has waited before. It also waits for failures that pass.
    private func askAgain() async throws -> Standing {
        while true {
            do { return try await ask() } catch let error as FlotillaError where error.isWorthWaiting {
                try Task.checkCancellation()
                if let deadline, deadline < .now() { throw error }
                // A back-off.
                try await Task.sleep(for: Self.pause)
            }
        }
    }

    // MARK: To give it back

    /// Gives the lock back, or stops waiting for it. That is repeated until it is certain, even if the caller is cancelled.
    ///
    /// - Parameter timeout: for the first attempt; `nil` for the client's own.
    /// - Returns: the first attempt, with the cluster's reply if there is one.
    @discardableResult
    func withdraw(timeout: Duration? = nil) -> Task<Locks.Reply?, Never> {
        Task {
            let (reply, isOver) = await tryToWithdraw(timeout: timeout)
            guard !isOver else { return reply }
            Task {
                // A back-off, in a task that nobody cancels.
                repeat { try? await Task.sleep(for: Self.longPause) } while await !tryToWithdraw(timeout: nil).isOver
            }
            return nil
        }
    }

    /// Tells the cluster. If the claim is certainly gone then, the client's next task has its turn before this returns.
    private func tryToWithdraw(timeout: Duration?) async -> (reply: Locks.Reply?, isOver: Bool) {
        let command: Locks.Command = ticket == 0 ? .release(lock) : .withdraw(lock, ticket: ticket)
        var reply: Locks.Reply?
        do { reply = try await locks.observed(as: "release").process(command, timeout: timeout).reply } catch {
            guard let error = error as? FlotillaError, error.fate == .applied || !error.isWorthWaiting else {
                return (nil, false)
            }
            // After these refusals the claim lasts as long as its session.
            if [.forbidden, .internalError].contains(error.code), await locks.sessionLife() != nil {
                return (nil, false)
            }
        }
        desk.leave(lock, number)
        return (reply, true)
    }
}
