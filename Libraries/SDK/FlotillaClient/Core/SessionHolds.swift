import FlotillaWire
import Synchronization

/// Tracks running work that needs a session to stay open, such as a closure under a lock. The client's shutdown stops
/// that work and waits for it before closing the sessions.
final class SessionHolds: Sendable {
    private struct Hold {
        var cluster: ClusterName
        var stop: @Sendable () -> Void
    }

    private struct State {
        var holds: [UInt64: Hold] = [:]
        var lastNumber: UInt64 = 0
        var isClosed = false
        var waiters: [CheckedContinuation<Void, Never>] = []
    }

    /// The `run` calls that enclose the current task. `close` uses this list to avoid waiting for its own caller.
    @TaskLocal private static var enclosing: [(owner: ObjectIdentifier, number: UInt64)] = []

    private let state = Mutex(State())

    /// Runs work that needs the session with `cluster`. Returns `nil` without running the work if the client is
    /// shutting down.
    func run<Value>(
        in cluster: ClusterName, stop: @escaping @Sendable () -> Void, _ work: () async -> Value
    ) async -> Value? {
        let number = state.withLock { state -> UInt64? in
            guard !state.isClosed else { return nil }
            state.lastNumber += 1
            state.holds[state.lastNumber] = Hold(cluster: cluster, stop: stop)
            return state.lastNumber
        }
        guard let number else { return nil }
        let value = await Self.$enclosing.withValue(Self.enclosing + [(ObjectIdentifier(self), number)]) {
            await work()
        }
        let waiters = state.withLock { state -> [CheckedContinuation<Void, Never>] in
            state.holds[number] = nil
            guard state.holds.isEmpty else { return [] }
            defer { state.waiters = [] }
            return state.waiters
        }
        for waiter in waiters { waiter.resume() }
        return value
    }

    /// Stops all running work, rejects new work, and waits for the running work to finish. Does not wait if called from
    /// within such work, because that would deadlock.
    ///
    /// - Returns: The clusters whose sessions are still in use by running work.
    func close() async -> Set<ClusterName> {
        let holds = state.withLock { state in
            state.isClosed = true
            return state.holds
        }
        for hold in holds.values { hold.stop() }
        if Self.enclosing.contains(where: { $0.owner == ObjectIdentifier(self) && holds[$0.number] != nil }) {
            return Set(holds.values.map(\.cluster))
        }
        await withCheckedContinuation { continuation in
            let isOver = state.withLock { state in
                if !state.holds.isEmpty { state.waiters.append(continuation) }
                return state.holds.isEmpty
            }
            if isOver { continuation.resume() }
        }
        return []
    }
}

extension ClusterClient {
    /// Runs work that needs the session with this cluster. `FlotillaClient.shutdown` calls `stop`, and waits for the work.
    ///
    /// - Returns: `nil` if the client is being shut down; the work has not run then.
    package func holdingSession<Value>(stop: @escaping @Sendable () -> Void, _ work: () async -> Value) async -> Value?
    {
        await client.holds.run(in: name, stop: stop, work)
    }
}
