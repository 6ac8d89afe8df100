import FlotillaWire
import NIOCore
import NIOPosix
import Synchronization

/// Relays on loopback, one in front of each node. A node advertises the port of its relay.
///
/// A relay reads the hello of each connection, which names the dialler. So a cut holds whoever has dialled.
final class SoakNetwork: Sendable {
    /// Whom a node can't reach.
    enum Cut {
        /// The other nodes. Its clients stay, and must not get old data.
        case fromNodes
        case fromAll
        /// The other nodes, but it still hears them. So its leaders learn late that they are deposed.
        case outgoing
    }

    /// Which way bytes go on a connection.
    enum Direction {
        case fromDialler
        case toDialler
    }

    private struct Connection {
        let dialler: any Channel
        /// The relay that was dialled.
        let relay: UInt16
        /// The relay of the node that has dialled; `nil` for a client.
        let origin: UInt16?
        /// The number in a client's hello; `nil` for a node.
        let client: UInt64?
        /// Where bytes were dropped. The connection carries no more that way, and is closed when the cut ends.
        var broken: Set<Direction> = []
    }

    private struct State {
        var listeners: [any Channel] = []
        var cuts: [UInt16: Cut] = [:]
        var diversions: [UInt16: (port: UInt16, dials: Int)] = [:]
        var connections: [ObjectIdentifier: Connection] = [:]
        /// The clients that have dialled a relay.
        var clients: Set<UInt64> = []
        /// The only relays that some clients reach.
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

    /// Makes the later connections between nodes slow.
    func shapeLinks(_ shape: SoakLine.Shape) { state.withLock { $0.shape = shape } }

    /// How many bytes the nodes have received from each other.
    var bytesBetweenNodes: Int { state.withLock { $0.bytesBetweenNodes } }

    /// Drops the bytes of a node, as a broken cable does. Nobody sees a connection close.
    func cut(_ relay: UInt16, _ cut: Cut) { state.withLock { $0.cuts[relay] = cut } }

    func reconnect(_ relay: UInt16) {
        state.withLock { $0.cuts[relay] = nil }
        closeBrokenConnections()
    }

    /// The numbers of all clients that have dialled a relay.
    var clients: Set<UInt64> { state.withLock { $0.clients } }

    /// Drops all bytes between a client and the other relays.
    func confine(_ client: UInt64, to relays: Set<UInt16>) { state.withLock { $0.confinements[client] = relays } }

    /// Lets all clients reach all relays again.
    func endConfinements() {
        state.withLock { $0.confinements = [:] }
        closeBrokenConnections()
    }

    /// Closes the connections that have lost bytes and are not cut any more.
    private func closeBrokenConnections() {
        let broken = state.withLock { state in
            state.connections.values.filter { connection in connection.broken.contains { !state.isCut(connection, $0) }
            }
        }
        for connection in broken { connection.dialler.close(promise: nil) }
    }

    /// Sends the nodes that dial a relay to another port, and turns clients away. `nil` ends that.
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

    /// Registers a connection.
    ///
    /// - Returns: the port that it leads to; `nil` if it is turned away.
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

    /// One direction of a registered connection.
    func makeLine(for dialler: any Channel) -> SoakLine {
        SoakLine(state.withLock { $0.connections[ObjectIdentifier(dialler)]?.origin == nil ? nil : $0.shape })
    }

    /// Whether the next bytes of a connection arrive.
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
