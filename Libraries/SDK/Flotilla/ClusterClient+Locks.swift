import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Foundation

/// Another name for a client of a cluster of locks.
@_documentation(visibility: internal)
public typealias LockCluster = ClusterClient<Locks>

/// Locks: each has one holder at a time, among all processes.
///
/// ```swift
/// let locks = try await client.create("locks", of: Locks.self, lease: .seconds(10))
/// try await locks.withLock("nightly") { token in
///     try await cleanUp()
/// }
/// ```
///
/// A lock stays with its holder for as long as the cluster hears of the holder's process. If that dies, the lock is free
/// after the lease. If it is cut off, its work is cancelled a fifth of the lease before. But a process that was suspended
/// may do something before it notices. Where that would do harm, pass the *token* to the resource, and have that reject
/// older tokens.
///
/// A lock is not reentrant: a task that wants one which it holds waits for ever.
extension ClusterClient where Machine == Locks {
    /// Does something while nobody else has the lock.
    ///
    /// Those who wait get it in the order in which they came. If the lock is lost or the client is shut down, the task of
    /// `work` is cancelled. The lock is not given back before `work` has ended.
    ///
    /// - Parameters:
    ///   - lock: its name, of 1 to 255 bytes. It need not be made before.
    ///   - holder: what `holder(of:)` tells others, up to 128 bytes. By default the client's own node, or host and process
    ///     number.
    ///   - patience: how long to wait while others have it; `nil` for ever, and zero for not at all.
    ///   - work: gets the token of the grant, which is higher than that of every earlier one.
    /// - Returns: what `work` returns.
    /// - Throws: what `work` throws; `LockLost` if the lock was lost before `work` had ended. `FlotillaError` if nothing was
    ///   done: with `timeout` if others had the lock for too long, or with the reason why the cluster can't be asked.
    @discardableResult
    public func withLock<Value: Sendable>(
        _ lock: String, as holder: String? = nil, waiting patience: Duration? = nil,
        _ work: @escaping @Sendable (_ token: LogIndex) async throws -> Value
    ) async throws -> Value {
        try await claim(lock, holder, patience).acquire().run(work)
    }

    /// Does something whenever this process is elected: of all that call this with the same name, one leads.
    ///
    /// If it is cut off from the cluster, the task of `work` is cancelled, and it stands for election again. So `work` begins
    /// anew with each time in office. When `work` returns, so does this call.
    ///
    /// When its service shuts down gracefully, it cancels `work`, gives the office up, and returns.
    ///
    /// - Parameters:
    ///   - election: a name as for `withLock`; it is a lock.
    ///   - holder: as for `withLock`.
    ///   - work: gets the token of its time in office.
    /// - Returns: what `work` returns.
    /// - Throws: what `work` throws, and `FlotillaError` if the cluster can't be asked at first. It waits for later failures
    ///   to pass. `CancellationError` at a graceful shutdown, if it would have to return a value.
    @discardableResult
    public func lead<Value: Sendable>(
        _ election: String, as holder: String? = nil,
        _ work: @escaping @Sendable (_ token: LogIndex) async throws -> Value
    ) async throws -> Value {
        let result = try await untilGracefulShutdown { try await stand(in: election, as: holder, work) }
        guard let value = result ?? () as? Value else { throw CancellationError() }
        return value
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
                // A back-off: the cluster may be away for longer than the client tries.
                try await Task.sleep(for: .seconds(1))
                continue
            }
            hasLed = true
            do { return try await held.run(work) } catch let lost as LockLost {
                // Another one may have been lost in the work.
                guard lost == LockLost(lock: election, token: held.token) else { throw lost }
            }
        }
    }

    /// Who holds a lock; `nil` if it is free.
    ///
    /// - Parameters:
    ///   - lock: its name.
    ///   - timeout: bounds the whole call; `nil` for the client's own.
    public func holder(of lock: String, timeout: Duration? = nil) async throws -> LockHolder? {
        let query = Locks.Query(lock: try checked(lock, "the name of a lock", Limits.nameBytes))
        let answer = try await observed(as: "holder").query(query, timeout: timeout)
        guard case .owned(_, let token, let waiting, let name) = answer else { return nil }
        return LockHolder(token: token, waiting: waiting, name: name.isEmpty ? nil : name)
    }

    private func claim(_ lock: String, _ holder: String?, _ patience: Duration?) throws -> LockClaim {
        try Task.checkCancellation()
        let name = try holder.map { try checked($0, "the name of a holder", Locks.holderBytes) }
        return LockClaim(
            try checked(lock, "the name of a lock", Limits.nameBytes), of: self,
            as: name ?? client.configuration.home?.description ?? LockHolder.thisProcess, patience: patience)
    }

    /// Longer names would be cut, and two of them could become one.
    private func checked(_ name: String, _ what: String, _ limit: Int) throws(FlotillaError) -> String {
        guard (1...limit).contains(name.utf8.count) else {
            throw FlotillaError(.invalidArgument, "\(what) has \(name.utf8.count) bytes, 1 to \(limit) are possible")
        }
        return name
    }
}
