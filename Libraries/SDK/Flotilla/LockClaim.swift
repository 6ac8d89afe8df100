import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore

/// One task's request for a distributed lock. Acquires the lock, and later releases it or withdraws the request.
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
    /// The ID under which the cluster queues this claim. Equal to `number`, or 0 if the cluster's state machine version
    /// does not support tickets.
    private var ticket: UInt64 = 0

    /// Creates a claim, and adds it to the client's local queue for the lock.
    ///
    /// - Parameters:
    ///   - holder: The name that `holder(of:)` reports while this claim holds the lock.
    ///   - timeout: How long to wait for other holders, or `nil` to wait indefinitely.
    init(_ lock: String, of locks: ClusterClient<Locks>, as holder: String, timeout: Duration?) {
        self.locks = locks
        self.lock = lock
        self.holder = holder
        desk = locks.client.companion("locks \(locks.name)") { LockDesk() }
        deadline = timeout.map { .now() + $0.timeAmount }
        (number, news) = desk.enter(lock)
    }

    /// Sends an event, such as a grant or a timeout, to the task that waits for or holds the lock through this claim.
    func tell(_ news: LockNews) { desk.tell(news, lock, number) }

    /// Schedules a `timeIsOver` event for this claim at `time`. Uses an event loop timer, because a cancelled timer
    /// frees its memory and a cancelled `Task.sleep` does not.
    func wake(at time: NIODeadline) -> Scheduled<Void> {
        locks.client.eventLoop.scheduleTask(deadline: time) { tell(.timeIsOver) }
    }

    // MARK: Acquiring

    /// Waits until the task holds the lock. Withdraws the claim on failure.
    ///
    /// - Throws: `FlotillaError` with `timeout` if other holders kept the lock for too long, or with the reason why the
    ///   request to the cluster failed. `CancellationError` if the wait is cancelled.
    func acquire() async throws -> HeldLock {
        // Wait in a separate task, because a graceful shutdown must cancel the wait but not the caller.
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

    /// Thrown when the claim's deadline passes while another holder has the lock.
    private struct TimeIsOver: Error {}

    /// Converts an error for the caller of `acquire`. A resulting `FlotillaError` always has the fate `notApplied`, and
    /// has the code `timeout` only if another holder has the lock.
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

    /// The cluster's reply to a request for the lock.
    private struct Standing {
        /// The fencing token if the lock was granted, or `nil` if the claim is still waiting.
        var token: LogIndex?
        var index: LogIndex
        /// The number of the client's session before the lock request was sent. If the client still has that session,
        /// the claim belongs to that session.
        var session: UInt64?
    }

    /// Requests the lock, and waits until the cluster has granted it.
    ///
    /// - Parameter mayBeClaimed: Set to whether the cluster may have recorded the claim, in which case the caller must
    ///   withdraw the claim after a failure.
    private func awaitGrant(_ mayBeClaimed: inout Bool) async throws -> HeldLock {
        var standing: Standing
        let session = await locks.sessionLife()?.session
        do { standing = try await ask() } catch {
            mayBeClaimed = ((error as? FlotillaError)?.fate ?? .notApplied) != .notApplied
            // Retry if the session was replaced during the request. The old session's claim expired with it, and the
            // new session shows that the cluster is reachable.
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
                // The lock was granted, but the session is not yet known to be valid, as happens briefly after a
                // failure. Wait, and ask again.
                try await Task.sleep(for: Self.pause)
                standing = try await askAgain()
                continue
            }
            switch await events.next() {
            // Ignore a delayed grant message whose log index precedes the cluster's latest reply about this claim.
            case .granted(let grant)?: if grant.index > standing.index { standing.token = grant.token }
            case .interrupted?: standing = try await askAgain()
            case .timeIsOver?: throw TimeIsOver()
            case .ended(let error)?: throw error
            case .turn?: break
            case nil: throw CancellationError()
            }
        }
    }

    /// Sends the request for the lock to the cluster. The request is idempotent.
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

    /// Repeats the request for the lock, and retries after temporary failures until the claim's deadline.
    private func askAgain() async throws -> Standing {
        while true {
            do { return try await ask() } catch let error as FlotillaError where error.isWorthWaiting {
                try Task.checkCancellation()
                if let deadline, deadline < .now() { throw error }
                // Wait briefly before the retry, to avoid a busy loop.
                try await Task.sleep(for: Self.pause)
            }
        }
    }

    // MARK: Releasing

    /// Releases the lock, or removes the claim from the cluster's queue. Retries in the background until the claim is
    /// known to be removed, even if the caller is cancelled.
    ///
    /// - Parameter timeout: The time limit for the first attempt, or `nil` for the client's timeout.
    /// - Returns: The task of the first attempt. Its value is the cluster's reply, or `nil` if no reply arrived.
    @discardableResult
    func withdraw(timeout: Duration? = nil) -> Task<Locks.Reply?, Never> {
        Task {
            let (reply, isOver) = await tryToWithdraw(timeout: timeout)
            guard !isOver else { return reply }
            Task {
                // Wait between retries. The sleep cannot throw, because this task is never cancelled.
                repeat { try? await Task.sleep(for: Self.longPause) } while await !tryToWithdraw(timeout: nil).isOver
            }
            return nil
        }
    }

    /// Makes one attempt to remove the claim from the cluster. If no retry is needed, `isOver` is `true`, and the
    /// client's next task that waits for the lock may already proceed.
    private func tryToWithdraw(timeout: Duration?) async -> (reply: Locks.Reply?, isOver: Bool) {
        let command: Locks.Command = ticket == 0 ? .release(lock) : .withdraw(lock, ticket: ticket)
        var reply: Locks.Reply?
        do { reply = try await locks.observed(as: "release").process(command, timeout: timeout).reply } catch {
            guard let error = error as? FlotillaError, error.fate == .applied || !error.isWorthWaiting else {
                return (nil, false)
            }
            // After `forbidden` or `internalError`, the cluster keeps the claim until the session expires, so keep
            // retrying while the session exists.
            if [.forbidden, .internalError].contains(error.code), await locks.sessionLife() != nil {
                return (nil, false)
            }
        }
        desk.leave(lock, number)
        return (reply, true)
    }
}
