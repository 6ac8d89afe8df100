import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore

/// A distributed lock that a task has acquired. Runs the task's work, detects the loss of the lock, and releases the
/// lock.
struct HeldLock: Sendable {
    /// How long a cancelled task waits for the cluster to confirm the release of the lock.
    private static let timeoutAfterCancellation = Duration.seconds(1)

    let claim: LockClaim
    let token: LogIndex
    /// The state of the client's session when the lock was granted. The lock is lost unless that session continues
    /// without interruption.
    let life: SessionLife

    private enum Outcome<Value: Sendable>: Sendable {
        case ended(Result<Value, any Error>)
        case lost(FlotillaError?)
        /// The task that watches for the loss of the lock was cancelled, so the result of the work alone decides the
        /// outcome.
        case unwatched
    }

    /// Runs the work, and releases the lock after the work has finished.
    ///
    /// - Throws: `LockLost`, or the error of the work.
    func run<Value: Sendable>(_ work: @escaping @Sendable (LogIndex) async throws -> Value) async throws -> Value {
        let outcome = await claim.locks.holdingSession(stop: { claim.tell(.ended(.clientWasShutDown)) }) {
            await watch(work)
        }
        guard case .ended(let result)? = outcome else {
            claim.withdraw()
            if case .lost(let cause)? = outcome { throw LockLost(lock: claim.lock, token: token, cause: cause) }
            throw FlotillaError.clientWasShutDown
        }
        let reply = await claim.withdraw(timeout: Task.isCancelled ? Self.timeoutAfterCancellation : nil).value
        // The session may have expired without the client noticing, because the client's clock stops while its host is
        // suspended.
        guard reply != .notHeld else { throw LockLost(lock: claim.lock, token: token) }
        return try result.get()
    }

    /// Runs the work and waits for it to finish. Cancels the work if the lock is lost.
    private func watch<Value: Sendable>(
        _ work: @escaping @Sendable (LogIndex) async throws -> Value
    ) async -> Outcome<Value> {
        let outcome = await withTaskGroup(of: Outcome<Value>.self) { group in
            group.addTask {
                do { return .ended(.success(try await work(token))) } catch { return .ended(.failure(error)) }
            }
            group.addTask { await waitForLoss() }
            var first: Outcome<Value>?
            for await outcome in group {
                if case .unwatched = outcome { continue }
                first = first ?? outcome
                group.cancelAll()
            }
            return first ?? .lost(nil)
        }
        if case .lost = outcome { return outcome }
        // Check the session again. If the process was suspended, the work may have finished before `waitForLoss` could
        // notice the expiry.
        return await certainUntil() == nil ? .lost(nil) : outcome
    }

    /// Waits until the client can no longer be sure that it holds the lock.
    private func waitForLoss<Value>() async -> Outcome<Value> {
        var events = claim.news.makeAsyncIterator()
        while let end = await certainUntil() {
            let timer = claim.wake(at: end)
            defer { timer.cancel() }
            guard let event = await events.next() else { return .unwatched }
            if case .ended(let cause) = event { return .lost(cause) }
        }
        return .lost(nil)
    }

    /// Returns the time until which the client is sure to hold the lock, or `nil` if the session may have expired at
    /// some point since the grant.
    private func certainUntil() async -> NIODeadline? {
        guard let later = await claim.locks.sessionLife(), life.goesOn(in: later), later.end > .now() else {
            return nil
        }
        return later.end
    }
}
