import FlotillaWire
import NIOCore
import NIOPosix
import Synchronization

/// Simulates network faults with one loopback TCP relay in front of each node. Each node advertises its relay's port.
///
/// A relay reads the hello frame of each connection, which identifies the connecting node or client. A partition
/// therefore applies regardless of which side opened the connection.
final class SoakNetwork: Sendable {
    /// The kinds of network partition that can be applied to a node.
    enum Cut {
        /// The node is partitioned from the other nodes. Clients can still reach it, and must not get stale data.
        case fromNodes
        case fromAll
        /// The node's messages to other nodes are dropped, but it still receives their messages. Its leaders therefore
        /// learn late that they are deposed.
        case outgoing
    }

    /// The direction of data on a connection, relative to the side that opened the connection.
    enum Direction {
        case fromDialler
        case toDialler
    }

    private struct Connection {
        let dialler: any Channel
        /// The port of the relay that accepted the connection.
        let relay: UInt16
        /// The relay port of the node that opened the connection; `nil` for a client.
        let origin: UInt16?
        /// The client's number from its hello frame; `nil` for a node.
        let client: UInt64?
        /// The directions in which bytes have been dropped. The connection forwards no more data in those directions,
        /// and is closed when the partition ends.
        var broken: Set<Direction> = []
    }

    private struct State {
        var listeners: [any Channel] = []
        var cuts: [UInt16: Cut] = [:]
        var diversions: [UInt16: (port: UInt16, dials: Int)] = [:]
        var connections: [ObjectIdentifier: Connection] = [:]
        /// The numbers of the clients that have connected to any relay.
        var clients: Set<UInt64> = []
        /// For each restricted client, the only relays that the client can reach.
        var confinements: [UInt64: Set<UInt16>] = [:]
        var shape: SoakLine.Shape?
        var bytesBetweenNodes = 0

        func isCut(_ connection: Connection, _ direction: Direction) -> Bool {
            let relay = connection.relay
            guard let origin = connection.origin else {
                return cuts[relay] == .fromAll
                    || connection.client.flatMap { confinements[$0] }?.contains(relay) == false
            }
            let (sender, receiver) = direction == .fromDialler ? (origin, relay) : (relay, origin)
            return cuts[sender] != nil || (cuts[receiver] ?? .outgoing) != .outgoing
        }
    }

    private let state = Mutex(State())

    /// Opens a relay to a port, and returns the relay's own port.
    func openRelay(to target: UInt16) async throws -> UInt16 {
        let listener = try await ServerBootstrap(group: MultiThreadedEventLoopGroup.singleton)
            .childChannelOption(.tcpOption(.tcp_nodelay), value: 1)
            .childChannelInitializer { channel in
                channel.eventLoop.makeCompletedFuture {
                    try channel.pipeline.syncOperations.addHandler(SoakRelay(to: target, in: self))
                }
            }
            .bind(host: "127.0.0.1", port: 0).get()
        state.withLock { $0.listeners.append(listener) }
        guard let port = listener.localAddress?.port else { throw EndToEndError("a relay has no port") }
        return UInt16(port)
    }

    /// Applies a bandwidth limit and a delay to all node-to-node connections that are opened from now on.
    func shapeLinks(_ shape: SoakLine.Shape) { state.withLock { $0.shape = shape } }

    /// How many bytes the nodes have received from each other.
    var bytesBetweenNodes: Int { state.withLock { $0.bytesBetweenNodes } }

    /// Partitions the node behind `relay` by silently dropping its data, as a broken cable would. No connection is
    /// closed.
    func cut(_ relay: UInt16, _ cut: Cut) { state.withLock { $0.cuts[relay] = cut } }

    func reconnect(_ relay: UInt16) {
        state.withLock { $0.cuts[relay] = nil }
        closeBrokenConnections()
    }

    /// The numbers of all clients that have connected to a relay.
    var clients: Set<UInt64> { state.withLock { $0.clients } }

    /// Drops all data between a client and every relay that is not in `relays`.
    func confine(_ client: UInt64, to relays: Set<UInt16>) { state.withLock { $0.confinements[client] = relays } }

    /// Lets all clients reach all relays again.
    func endConfinements() {
        state.withLock { $0.confinements = [:] }
        closeBrokenConnections()
    }

    /// Closes the connections that have dropped data and are no longer partitioned.
    private func closeBrokenConnections() {
        let broken = state.withLock { state in
            state.connections.values.filter { connection in connection.broken.contains { !state.isCut(connection, $0) }
            }
        }
        for connection in broken { connection.dialler.close(promise: nil) }
    }

    /// Redirects new connections from nodes at `relay` to `port`, and rejects clients there. Pass `nil` to end the
    /// redirection.
    func divert(_ relay: UInt16, to port: UInt16?) {
        state.withLock { $0.diversions[relay] = port.map { ($0, 0) } }
    }

    /// How many connections a relay has diverted.
    func divertedDials(at relay: UInt16) -> Int { state.withLock { $0.diversions[relay]?.dials ?? 0 } }

    func close() async {
        for channel in state.withLock({ $0.listeners + $0.connections.values.map(\.dialler) }) {
            // The other side may have closed it already.
            try? await channel.close()
        }
    }

    // MARK: For the relays

    /// Registers a new connection to a relay.
    ///
    /// - Returns: the port to which the connection must be forwarded; `nil` if the connection is rejected.
    func admit(_ dialler: any Channel, with hello: Hello, to target: UInt16) -> UInt16? {
        guard let relay = dialler.localAddress?.port.map(UInt16.init) else { return nil }
        let origin: UInt16? = if case .peer(let node, _, _) = hello.role { node.address.port } else { nil }
        let client: UInt64? = if case .client(let number) = hello.role { number } else { nil }
        return state.withLock { state in
            state.connections[ObjectIdentifier(dialler)] = Connection(
                dialler: dialler, relay: relay, origin: origin, client: client)
            if let client { state.clients.insert(client) }
            guard let diversion = state.diversions[relay] else { return target }
            guard origin != nil else { return nil }
            state.diversions[relay] = (diversion.port, diversion.dials + 1)
            return diversion.port
        }
    }

    /// Creates the forwarder for one direction of a registered connection. Only connections between nodes are slowed
    /// down.
    func makeLine(for dialler: any Channel) -> SoakLine {
        SoakLine(state.withLock { $0.connections[ObjectIdentifier(dialler)]?.origin == nil ? nil : $0.shape })
    }

    /// Returns whether the next bytes in the given direction should be forwarded. If a partition drops them, that
    /// direction stays broken.
    func carries(_ dialler: any Channel, _ direction: Direction, bytes: Int = 0) -> Bool {
        state.withLock { state in
            let key = ObjectIdentifier(dialler)
            guard let connection = state.connections[key], !connection.broken.contains(direction) else { return false }
            guard state.isCut(connection, direction) else {
                if connection.origin != nil { state.bytesBetweenNodes += bytes }
                return true
            }
            state.connections[key]?.broken.insert(direction)
            return false
        }
    }

    func remove(_ dialler: any Channel) { state.withLock { $0.connections[ObjectIdentifier(dialler)] = nil } }
}
