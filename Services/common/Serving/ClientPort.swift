import FlotillaWire
import Foundation
import NIOCore
import NIOPosix

/// A port on which a gateway accepts its clients.
package enum ClientPort {
    /// Listens on `address`, and returns the listening socket.
    ///
    /// - Parameter accept: sets up an accepted connection on its event loop. If it throws, the connection is closed.
    package static func listen(
        on address: NodeAddress, loops: any EventLoopGroup, accept: @escaping @Sendable (any Channel) throws -> Void
    ) async throws(ListenFailure) -> any Channel {
        let bootstrap = ServerBootstrap(group: loops)
            .serverChannelOption(.socketOption(.so_reuseaddr), value: 1)
            .serverChannelOption(.backlog, value: 1_024)
            .serverChannelInitializer { socket in
                socket.eventLoop.makeCompletedFuture {
                    try socket.pipeline.syncOperations.addHandler(AcceptBackoffHandler())
                }
            }
            .childChannelInitializer { channel in
                channel.enableKeepAlive()
                return channel.eventLoop.makeCompletedFuture { try accept(channel) }
            }
        do { return try await bootstrap.bind(host: address.host, port: Int(address.port)).get() } catch {
            throw ListenFailure(address: address, error)
        }
    }
}

extension Channel {
    /// Closes an idle connection about 45 seconds after the client's host has vanished. Systems other than Linux keep
    /// their default times.
    ///
    /// `TCP_USER_TIMEOUT` stays unset, because it would also disconnect a live client that has paused reading.
    fileprivate func enableKeepAlive() {
        // Ignore failures, because some sandboxes lack these socket options and the connection works without them.
        _ = setOption(.socketOption(.so_keepalive), value: 1)
        #if os(Linux)
            for (name, value) in [(TCP_KEEPIDLE, 15), (TCP_KEEPINTVL, 10), (TCP_KEEPCNT, 3)] {
                _ = setOption(.tcpOption(NIOBSDSocket.Option(rawValue: name)), value: SocketOptionValue(value))
            }
        #endif
    }
}
