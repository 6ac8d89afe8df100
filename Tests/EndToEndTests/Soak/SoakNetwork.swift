import FlotillaWire
import NIOCore
import NIOPosix
import Synchronization

/// Relays on loopback, one in front of each node. A node advertises the port of its relay.
///
/// A relay reads the hello of each connection, which names the dialler. So a cut holds in both directions.
final class SoakNetwork: Sendable {
    /// Whom a node can't reach.
    enum Cut: CaseIterable {
        /// The other nodes. Its clients stay, and must not get old data.
        case fromNodes
        case fromAll
    }

    private struct Connection {
        let dialler: any Channel
        /// The relay that was dialled.
        let relay: UInt16
        /// The relay of the node that has dialled; `nil` for a client.
        let origin: UInt16?
        /// Whether bytes were dropped. Then the connection carries no more, and is closed when the cut ends.
        var hasLostBytes = false
    }

    private struct State {
        var listeners: [any Channel] = []
        var cuts: [UInt16: Cut] = [:]
        var diversions: [UInt16: (port: UInt16, dials: Int)] = [:]
        var connections: [ObjectIdentifier: Connection] = [:]

        func isCut(_ connection: Connection) -> Bool {
            guard let origin = connection.origin else { return cuts[connection.relay] == .fromAll }
            return cuts[connection.relay] != nil || cuts[origin] != nil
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

    /// Drops all bytes to and from a node, as a broken cable does. Nobody sees a connection close.
    func cut(_ relay: UInt16, _ cut: Cut) { state.withLock { $0.cuts[relay] = cut } }

    func reconnect(_ relay: UInt16) {
        let broken = state.withLock { state in
            state.cuts[relay] = nil
            return state.connections.values.filter { $0.hasLostBytes && !state.isCut($0) }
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
        return state.withLock { state in
            state.connections[ObjectIdentifier(dialler)] = Connection(dialler: dialler, relay: relay, origin: origin)
            guard let diversion = state.diversions[relay] else { return target }
            guard origin != nil else { return nil }
            state.diversions[relay] = (diversion.port, diversion.dials + 1)
            return diversion.port
        }
    }

    /// Whether the next bytes of a connection arrive, in either direction.
    func carries(_ dialler: any Channel) -> Bool {
        state.withLock { state in
            let key = ObjectIdentifier(dialler)
            guard let connection = state.connections[key], !connection.hasLostBytes else { return false }
            guard state.isCut(connection) else { return true }
            state.connections[key]?.hasLostBytes = true
            return false
        }
    }

    func remove(_ dialler: any Channel) { state.withLock { $0.connections[ObjectIdentifier(dialler)] = nil } }
}
