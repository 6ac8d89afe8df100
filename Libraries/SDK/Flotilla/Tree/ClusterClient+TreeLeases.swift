import FlotillaClient
import FlotillaMachines
import FlotillaWire
import Foundation

/// An error that reports that a lease expired, or may have expired, before the work under the lease had finished.
public struct LeaseLost: Error, Equatable, CustomStringConvertible, LocalizedError {
    /// The lease that was lost.
    public let lease: Tree.Lease
    /// The error of the last renewal, such as `forbidden`, if that renewal failed.
    public internal(set) var cause: FlotillaError?

    /// Compares the leases, and ignores `cause`.
    public static func == (left: LeaseLost, right: LeaseLost) -> Bool { left.lease == right.lease }

    /// A message with the lease's ID and the cause.
    public var description: String { "lease \(lease.id) was lost\(cause.map { ": \($0)" } ?? "")" }
    /// The same text as `description`.
    public var errorDescription: String? { description }
}

extension ClusterClient where Machine == Tree {
    /// Runs a closure while renewing a new lease, and then revokes the lease, which deletes the lease's keys.
    ///
    /// The closure is cancelled if no renewal is confirmed for four fifths of the duration, or if the client is shut
    /// down. A graceful shutdown does not cancel the closure. To start again after a loss, use `keepLease`.
    ///
    /// - Parameters:
    ///   - duration: How long the lease lasts without a renewal. The duration is rounded up to whole seconds, and is at
    ///     least 2 seconds.
    ///   - work: The closure, which runs on the caller's actor.
    /// - Returns: The closure's result.
    /// - Throws: The closure's error, ``LeaseLost``, or `FlotillaError` if no lease was granted.
    @discardableResult
    nonisolated(nonsending) public func withLease<Value: Sendable>(
        _ duration: Duration,
        @_inheritActorContext(always) _ work: nonisolated(nonsending) (Tree.Lease) async throws -> Value
    ) async throws -> Value {
        try await lending(work, on: #isolation) { try await HeldLease.grant(duration, by: self).run($0) }
    }

    /// Runs a closure under a lease, and restarts the closure with a new lease whenever the lease is lost.
    ///
    /// After a loss, the call cancels the closure and waits for the cluster to recover. The closure must write its keys
    /// again on each run. At a graceful shutdown, the call cancels the closure, revokes the lease and returns.
    ///
    /// - Parameters:
    ///   - duration: How long each lease lasts without a renewal, rounded as for `withLease`.
    ///   - work: The closure, which runs on the caller's actor.
    /// - Returns: The closure's result.
    /// - Throws: The closure's error. `FlotillaError` if the first lease is not granted, or the cluster fails
    ///   permanently. `CancellationError` at a graceful shutdown, unless the closure returns `Void`.
    @discardableResult
    nonisolated(nonsending) public func keepLease<Value: Sendable>(
        _ duration: Duration,
        @_inheritActorContext(always) _ work: nonisolated(nonsending) (Tree.Lease) async throws -> Value
    ) async throws -> Value {
        try await lending(work, on: #isolation) { work in
            try await runServiceLoop { try await HeldLease.grant(duration, by: self).runRestarting(work) }
        }
    }
}

/// A tree lease that the client renews while a closure runs.
struct HeldLease: Sendable {
    let tree: ClusterClient<Tree>
    let lease: Tree.Lease
    private let duration: Duration
    /// The time just before the command that grants the lease was sent.
    private let start = ContinuousClock.now

    private init(_ wanted: Duration, of tree: ClusterClient<Tree>) {
        let (whole, fraction) = wanted.components
        self.tree = tree
        lease = Tree.Lease(id: .random(in: 1 ... .max))
        duration = .seconds(max(2, min(whole, .max - 1) + (fraction > 0 ? 1 : 0)))
    }

    static func grant(_ duration: Duration, by tree: ClusterClient<Tree>) async throws -> HeldLease {
        let deadline = tree.deadline(after: nil)
        while true {
            let held = HeldLease(duration, of: tree)
            if try await held.begin(by: deadline) { return held }
        }
    }

    /// Asks the tree to grant the lease.
    ///
    /// A grant that was delayed, for example by an election, may be close to expiry. The caller can abandon such a
    /// lease, because it has no keys and expires automatically.
    ///
    /// - Returns: Whether more than half of the lease's duration remains.
    private func begin(by deadline: ContinuousClock.Instant) async throws -> Bool {
        guard .now < deadline else { throw FlotillaError(.timeout, "each grant has taken more than half of the lease") }
        try await tree.send(.grant(lease, seconds: duration.components.seconds), as: "grant", deadline.timeLeft)
        return .now < start + duration / 2
    }

    func run<Value: Sendable>(_ work: @escaping @Sendable (Tree.Lease) async throws -> Value) async throws -> Value {
        let stop = Signal()
        let result: Result<Value, any Error>? = await tree.holdingSession(stop: stop.raise) {
            let (result, cause) = await race(work, until: stop)
            guard await revoke(isInHurry: result == nil || Task.isCancelled), let result else {
                return .failure(LeaseLost(lease: lease, cause: cause))
            }
            return result
        }
        guard let result else { throw FlotillaError.clientWasShutDown }
        return try result.get()
    }

    /// Runs the work, and runs it again under a new lease whenever the lease is lost.
    func runRestarting<Value: Sendable>(
        _ work: @escaping @Sendable (Tree.Lease) async throws -> Value
    ) async throws -> Value {
        var held = self
        while true {
            do { return try await held.run(work) } catch let lost as LeaseLost {
                // Rethrow the error if it refers to a different lease, which the closure obtained itself.
                guard lost.lease == held.lease else { throw lost }
            }
            held = try await persistently { try await Self.grant(duration, by: tree) }
        }
    }

    /// Runs the work while renewing the lease, and waits for the work to finish. Cancels the work when `stop` is
    /// raised.
    ///
    /// - Returns: The result of the work. If the lease may have expired before the work finished, `nil` and the error
    ///   of the last renewal.
    private func race<Value: Sendable>(
        _ work: @escaping @Sendable (Tree.Lease) async throws -> Value, until stop: Signal
    ) async -> (Result<Value, any Error>?, FlotillaError?) {
        // Renew in a separate task, so that the renewals continue while cancelled work cleans up.
        let renewals = Task {
            defer { stop.raise() }
            return await keepAlive()
        }
        let result: Result<Value, any Error>? = await withTaskGroup(of: Result<Value, any Error>?.self) { group in
            group.addTask {
                do { return .success(try await work(lease)) } catch { return .failure(error) }
            }
            group.addTask {
                await stop.wait()
                return nil
            }
            defer { group.cancelAll() }
            for await result in group where result != nil || !Task.isCancelled { return result }
            return nil
        }
        // Record when the work finished, to compare that time with the lease's validity below. If the process was
        // suspended, the work may finish before the renewal task notices that the lease may have expired.
        let end = ContinuousClock.now
        renewals.cancel()
        let (certainUntil, cause) = await renewals.value
        return end < certainUntil ? (result, nil) : (nil, cause)
    }

    /// Renews the lease until the lease may have expired or the task is cancelled.
    ///
    /// - Returns: The time until which the lease was known to be valid, and the error of the last renewal if that
    ///   renewal failed.
    private func keepAlive() async -> (ContinuousClock.Instant, FlotillaError?) {
        var cause: FlotillaError?
        var (certainUntil, next) = (start + duration * 0.8, start + duration / 4)
        // The sleep fails only if the task is cancelled.
        while (try? await Task.sleep(until: min(next, certainUntil))) != nil, .now < certainUntil {
            let sent = ContinuousClock.now
            // Retry a failed renewal after any error, for as long as the lease is known to be valid.
            let reply: Tree.Reply
            do {
                reply = try await tree.send(
                    .keepAlive([lease]), as: "keepAlive", min(certainUntil.timeLeft, .seconds(60)))
                cause = nil
            } catch {
                // Keep an earlier `forbidden` error as the cause of the loss. The last renewal attempt has little time,
                // and its timeout would otherwise hide that error.
                if cause?.code != .forbidden { cause = error as? FlotillaError }
                next = .now + .milliseconds(100)
                continue
            }
            if reply.outcome == .leases([]) { return (start, nil) }
            (certainUntil, next) = (sent + duration * 0.8, sent + duration / 4)
        }
        return (certainUntil, cause)
    }

    /// Revokes the lease. With `isInHurry`, waits at most one second.
    ///
    /// - Returns: `false` if the tree reports that the lease no longer existed.
    private func revoke(isInHurry: Bool) async -> Bool {
        // Use a separate task, because the current task may be cancelled. Errors can be ignored, because the lease then
        // expires automatically.
        let reply = try? await Task {
            try await tree.attempt(.revoke(lease), as: "revoke", isInHurry ? .seconds(1) : nil)
        }.value
        return reply?.refusal == nil
    }
}
