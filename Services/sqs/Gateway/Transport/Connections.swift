import NIOCore
import Synchronization

/// A connection of a client.
final class Connection: Sendable {
    let channel: any Channel
    fileprivate let number: Int
    /// The tenant of the last authentic request. Changed only under the lock of `Connections`.
    fileprivate let tenant = Mutex<TenantName?>(nil)
    private let waiting = Mutex<(isOver: Bool, interrupt: (@Sendable () -> Void)?)>((false, nil))

    fileprivate init(_ channel: any Channel, number: Int) { (self.channel, self.number) = (channel, number) }

    /// Sets the function that ends the current long poll when the client disconnects or the gateway stops.
    func onEndOfWaiting(_ interrupt: (@Sendable () -> Void)?) {
        let isOver = waiting.withLock { waiting in
            if !waiting.isOver { waiting.interrupt = interrupt }
            return waiting.isOver
        }
        if isOver { interrupt?() }
    }

    fileprivate func endWaiting() { waiting.withLock { exchange(&$0, with: (true, nil)).interrupt }?() }
}

/// Tracks and limits the open connections. A connection has one request at a time, so this also limits the long polls.
///
/// A connection counts against a tenant from its first authentic request on. The other connections have a separate
/// limit of the same size, at which the oldest of them is closed.
final class Connections: Sendable {
    private struct State {
        var all: [Int: Connection] = [:]
        var anonymous: Set<Int> = []
        var lastNumber = 0
        /// No anonymous connection has a lower number.
        var oldestAnonymous = 0
    }

    private let limit: SharedLimit
    private let state = Mutex(State())

    init(limit: SharedLimit) { self.limit = limit }

    var count: Int { state.withLock { $0.all.count } }

    func add(_ channel: any Channel) -> Connection {
        let (connection, surplus): (Connection, Connection?) = state.withLock { state in
            state.lastNumber += 1
            let connection = Connection(channel, number: state.lastNumber)
            state.all[connection.number] = connection
            state.anonymous.insert(connection.number)
            guard state.anonymous.count > limit.capacity else { return (connection, nil) }
            while state.anonymous.remove(state.oldestAnonymous) == nil { state.oldestAnonymous += 1 }
            return (connection, state.all[state.oldestAnonymous])
        }
        surplus?.channel.close(promise: nil)
        channel.closeFuture.whenComplete { _ in self.remove(connection) }
        return connection
    }

    /// Counts a connection against a tenant, or returns `false` if the tenant has too many. A proxy may send the
    /// requests of several tenants over one connection.
    func assign(_ connection: Connection, to tenant: TenantName) -> Bool {
        if connection.tenant.withLock({ $0 == tenant }) { return true }
        return state.withLock { state in
            guard state.all[connection.number] != nil, limit.reserve(1, for: tenant) else { return false }
            state.anonymous.remove(connection.number)
            replaceTenant(of: connection, with: tenant)
            return true
        }
    }

    private func remove(_ connection: Connection) {
        state.withLock { state in
            state.all[connection.number] = nil
            state.anonymous.remove(connection.number)
            replaceTenant(of: connection, with: nil)
        }
        connection.endWaiting()
    }

    private func replaceTenant(of connection: Connection, with tenant: TenantName?) {
        if let previous = connection.tenant.withLock({ exchange(&$0, with: tenant) }) { limit.release(1, of: previous) }
    }

    /// Ends all long polls, and closes each connection when its request is complete, or after `time` at the latest.
    func closeAll(within time: TimeAmount) async {
        let open = state.withLock { Array($0.all.values) }
        for connection in open {
            connection.channel.pipeline.fireUserInboundEventTriggered(ChannelShouldQuiesceEvent())
            connection.channel.eventLoop.scheduleTask(in: time) { connection.channel.close(promise: nil) }
            connection.endWaiting()
        }
        // The error can be ignored, because `closeFuture` never fails.
        for connection in open { try? await connection.channel.closeFuture.get() }
    }
}
