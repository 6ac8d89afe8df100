import FlotillaWire
import NIOCore

extension ClientCore {
    static let closed = FlotillaError(.shuttingDown, "the client was shut down")

    /// Closes all sessions, fails all pending operations and requests, and closes all connections.
    func shutDown() {
        guard !isShutDown else { return }
        submissions.shutDown()
        drain()
        endSessions(by: .distantFuture) {}
        isShutDown = true
        follower?.cancel()
        failEverything()
        for cluster in clusters { endMessages(of: cluster) }
        for link in links {
            switch link.state {
            case .connecting(let connection), .ready(let connection):
                link.state = .closed
                connection.close(Self.closed)
            case .pausing(let timer):
                timer.cancel()
                link.state = .closed
            case .idle, .closed: link.state = .closed
            }
        }
        for spare in spares.values { spare.connection.close(Self.closed) }
        checkReachableWaiters()
    }

    func failEverything() {
        expireWaiters(Self.closed) { _ in true }
        for number in table.open(where: { _ in true }) {
            finish(number, abandonedBecause: Self.closed, what: "the client was shut down after it was sent")
        }
        for cluster in clusters {
            answerSessionWaiters(of: cluster, .failure(Self.closed)) { _ in true }
            let waiters = cluster.leaderWaiters
            cluster.leaderWaiters = []
            for waiter in waiters { waiter.complete(.failure(Self.closed)) }
        }
        for link in links {
            let unsent = link.waiting
            let sent = link.connection?.requests.sorted { $0.key < $1.key } ?? []
            link.waiting = []
            link.connection?.requests = [:]
            for pending in unsent { pending.complete(.failure(Self.closed)) }
            let unknown = FlotillaError(
                .outcomeUnknown, "the client was shut down after \(link.key.address) was asked")
            for (_, pending) in sent { pending.complete(.failure(unknown)) }
        }
        endTurn()
    }
}
