import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Foundation

/// Distributed locks, each of which has at most one holder across all processes.
///
/// ```swift
/// let locks = try await client.create("locks", of: Locks.self, lease: .seconds(10))
/// try await locks.withLock("nightly") { token in
///     try await cleanUp()
/// }
/// ```
extension ClusterClient where Machine == Locks {
    /// Acquires a lock, runs a closure, and releases the lock after the closure has finished.
    ///
    /// Waiters acquire the lock in order of arrival. Locks are not reentrant. If the lock is lost or the client is shut
    /// down, the closure is cancelled. A suspended process can act before it notices a loss, so protect external
    /// resources with the ``FencingToken``.
    ///
    /// A graceful shutdown does not cancel the closure, but limits the wait for the lock to the client's timeout.
    ///
    /// - Parameters:
    ///   - lock: The lock's name, 1 to 255 bytes long. You do not need to create the lock.
    ///   - holder: The name that `holder(of:)` reports, 1 to 128 bytes long. The default is the client's home node, or
    ///     `host:pid`.
    ///   - timeout: How long to wait for other holders. `nil` waits indefinitely, and zero tries once.
    ///   - work: The closure, which runs on the caller's actor and receives the fencing token.
    /// - Returns: The closure's result.
    /// - Throws: The closure's error, or ``LockLost``. If the lock is not acquired, `FlotillaError`, whose code is
    ///   `timeout` only if the lock was taken, or `CancellationError` if cancellation or a graceful shutdown ended the
    ///   wait.
    @discardableResult
    nonisolated(nonsending) public func withLock<Value: Sendable>(
        _ lock: String, as holder: String? = nil, waiting timeout: Duration? = nil,
        @_inheritActorContext(always) _ work: nonisolated(nonsending) (_ token: FencingToken) async throws -> Value
    ) async throws -> Value {
        try await lending(work, on: #isolation) { try await claim(lock, holder, timeout).acquire().run($0) }
    }

    /// Runs a closure whenever this process is the elected leader among all processes that use the same name.
    ///
    /// If leadership is lost, the call cancels the closure, waits to be elected again, and restarts the closure. At a
    /// graceful shutdown, the call cancels the closure, gives up leadership and returns.
    ///
    /// - Parameters:
    ///   - election: The name of the lock that the leader holds.
    ///   - holder: The name that `holder(of:)` reports.
    ///   - work: The closure, which runs on the caller's actor and receives the fencing token.
    /// - Returns: The closure's result.
    /// - Throws: The closure's error. `FlotillaError` if the cluster is unavailable before the first election, or fails
    ///   permanently. `CancellationError` at a graceful shutdown, unless the closure returns `Void`.
    @discardableResult
    nonisolated(nonsending) public func lead<Value: Sendable>(
        _ election: String, as holder: String? = nil,
        @_inheritActorContext(always) _ work: nonisolated(nonsending) (_ token: FencingToken) async throws -> Value
    ) async throws -> Value {
        try await lending(work, on: #isolation) { work in
            try await runServiceLoop { try await stand(in: election, as: holder, work) }
        }
    }

    private func stand<Value: Sendable>(
        in election: String, as holder: String?, _ work: @escaping @Sendable (LogIndex) async throws -> Value
    ) async throws -> Value {
        var hasLed = false
        while true {
            let held: HeldLock
            do { held = try await claim(election, holder, nil).acquire() } catch let error as FlotillaError
                where hasLed && error.isWorthWaiting
            {
                // Wait before the next attempt. The cluster can be unavailable for longer than the timeout of one
                // attempt.
                try await Task.sleep(for: .seconds(1))
                continue
            }
            hasLed = true
            do { return try await held.run(work) } catch let lost as LockLost {
                // Rethrow the error if it refers to a different lock, which the closure acquired itself.
                guard lost == LockLost(lock: election, token: held.token) else { throw lost }
            }
        }
    }

    /// Returns the current holder of a lock, or `nil` if the lock is free.
    public func holder(of lock: String, timeout: Duration? = nil) async throws -> LockHolder? {
        let query = Locks.Query(lock: try checked(lock, "the name of a lock", Limits.nameBytes))
        let answer = try await observed(as: "holder").query(query, timeout: timeout)
        guard case .owned(_, let token, let waiting, let name) = answer else { return nil }
        return LockHolder(token: token, waiting: waiting, name: name.isEmpty ? nil : name)
    }

    private func claim(_ lock: String, _ holder: String?, _ timeout: Duration?) throws -> LockClaim {
        try Task.checkCancellation()
        let name = try holder.map { try checked($0, "the name of a holder", Locks.holderBytes) }
        return LockClaim(
            try checked(lock, "the name of a lock", Limits.nameBytes), of: self,
            as: name ?? client.configuration.home?.description ?? LockHolder.thisProcess, timeout: timeout)
    }

    /// Returns `name`, or throws if it is empty or longer than `limit` bytes. A longer name would be truncated, and
    /// could then collide with another name.
    private func checked(_ name: String, _ what: String, _ limit: Int) throws(FlotillaError) -> String {
        guard (1...limit).contains(name.utf8.count) else {
            throw FlotillaError(.invalidArgument, "\(what) has \(name.utf8.count) bytes, 1 to \(limit) are possible")
        }
        return name
    }
}
