import FlotillaWire
import NIOCore

/// How long a client can be sure that its session with a cluster is open.
package struct SessionLife: Equatable, Sendable {
    /// The session's `ClientSession.number`, which is unique within the client.
    package var session: UInt64 = 0
    /// The number of times that keep-alives went unacknowledged for so long that the session may have expired.
    package var lapses = 0
    /// The time until which the client relies on the session. The session cannot expire until a fifth of the lease
    /// after this time.
    package var end = NIODeadline.distantPast

    /// Returns whether `later` describes the same session, and the session has certainly been open without interruption
    /// in between.
    package func goesOn(in later: SessionLife) -> Bool { session == later.session && lapses == later.lapses }
}

extension SessionState {
    /// Extends the time for which the session is known to be open, after the leader has opened the session or
    /// acknowledged a keep-alive.
    ///
    /// - Parameter time: The time at which the client sent the request.
    mutating func isKept(since time: NIODeadline) {
        if life.end != .distantPast, life.end < .now() { life.lapses += 1 }
        // Reserve the last fifth of the lease, so that work has time to stop. The margin also covers clock drift.
        life.end = time + lease - .nanoseconds(lease.nanoseconds / 5)
    }
}

extension ClusterClient {
    /// Returns how long the client's session with the cluster is certain to stay open, or `nil` if no session is open.
    package func sessionLife() async -> SessionLife? { await withSession { $0.life } }

    /// Returns the earliest time at which the client's session can expire, or `nil` if no session is open.
    package func sessionExpiry() async -> ContinuousClock.Instant? {
        await withSession { session in
            let now = ContinuousClock.now
            return now + .nanoseconds((session.life.end - .now()).nanoseconds + session.lease.nanoseconds / 5)
        }
    }

    /// Sets the lease of the sessions that the client opens with this cluster from now on. Does nothing for `nil`.
    ///
    /// - Throws: `FlotillaError` with `invalidArgument` for a lease outside 1 second to 1 hour.
    package func choose(lease: Duration?) throws(FlotillaError) {
        guard let lease else { return }
        try ClientConfiguration.check(lease: lease)
        client.eventLoop.execute { [core = client.core, name] in core.value.cluster(name).chosenLease = lease }
    }

    /// Reads or changes the state of the session on the event loop; `nil` if there is no session at the moment.
    func withSession<Value: Sendable>(_ body: @escaping @Sendable (inout SessionState) -> Value) async -> Value? {
        await withCheckedContinuation { continuation in
            client.eventLoop.execute { [core = client.core, name] in
                let cluster = core.value.cluster(name)
                continuation.resume(returning: cluster.session.current == nil ? nil : body(&cluster.session))
            }
        }
    }
}
