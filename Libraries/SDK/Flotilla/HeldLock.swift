import FlotillaClient
import FlotillaMachines
import FlotillaWire
import NIOCore

/// A lock that a task holds. It runs the work, watches for the loss of the lock, and gives it back.
struct HeldLock: Sendable {
    /// How long a cancelled task waits for the cluster to take the lock back.
    private static let patienceAfterCancellation = Duration.seconds(1)

    let claim: LockClaim
    let token: LogIndex
    /// The life of the session when the lock was granted.
    let life: SessionLife

    private enum Outcome<Value: Sendable>: Sendable {
        case ended(Result<Value, any Error>)
        case lost(FlotillaError?)
        /// The task was cancelled, so only the work's own end counts.
        case unwatched
    }

    /// Runs the work, and gives the lock back after its end.
    ///
    /// - Throws: `LockLost`, or what the work throws.
    func run<Value: Sendable>(_ work: @escaping @Sendable (LogIndex) async throws -> Value) async throws -> Value {
        let outcome = await claim.locks.holdingSession(stop: { claim.tell(.ended(.clientWasShutDown)) }) {
            await watch(work)
        }
        guard case .ended(let result)? = outcome else {
            claim.withdraw()
            if case .lost(let cause)? = outcome { throw LockLost(lock: claim.lock, token: token, cause: cause) }
            throw FlotillaError.clientWasShutDown
        }
        let reply = await claim.withdraw(timeout: Task.isCancelled ? Self.patienceAfterCancellation : nil).value
        // The client's clock does not count the time for which its host slept.
        guard reply != .notHeld else { throw LockLost(lock: claim.lock, token: token) }
        return try result.get()
    }

    /// Runs the work to its end, and cancels it if the lock is lost.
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
        // If the process was suspended, the work may have ended before the watcher woke.
        return await certainUntil() == nil ? .lost(nil) : outcome
    }

    /// Waits until the lock is lost, or may be.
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

    /// Until when the client can be sure of the lock; `nil` if it was not sure at any time since the grant.
    private func certainUntil() async -> NIODeadline? {
        guard let later = await claim.locks.sessionLife(), life.goesOn(in: later), later.end > .now() else {
            return nil
        }
        return later.end
    }
}
