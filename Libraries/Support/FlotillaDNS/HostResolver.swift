import NIOCore
import NIOPosix

/// Adapts `HostNames` to SwiftNIO's `Resolver`, so that a slow lookup does not delay other connection attempts.
private struct HostResolver: Resolver {
    let names: HostNames
    let loop: any EventLoop

    func initiateAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        addresses(host, port) { if case .v4 = $0 { true } else { false } }
    }

    func initiateAAAAQuery(host: String, port: Int) -> EventLoopFuture<[SocketAddress]> {
        addresses(host, port) { if case .v6 = $0 { true } else { false } }
    }

    /// Does nothing, because the system's lookup cannot be cancelled. Its result is cached for the next connection
    /// attempt.
    func cancelQueries() {}

    private func addresses(
        _ host: String, _ port: Int, _ isWanted: @escaping @Sendable (SocketAddress) -> Bool
    ) -> EventLoopFuture<[SocketAddress]> {
        names.addresses(of: HostNames.Place(host: host, port: port), on: loop).map { $0.filter(isWanted) }
    }
}

extension ClientBootstrap {
    /// Connects to a host name or a numeric address. A name that resolves slowly delays no other connection.
    package func connect(
        toHost host: String, port: Int, on loop: any EventLoop, names: HostNames = .system
    ) -> EventLoopFuture<any Channel> {
        // Connect to a numeric address directly. If parsing fails, `host` is a name that must be resolved.
        if let address = try? SocketAddress(ipAddress: host, port: port) { return connect(to: address) }
        return resolver(HostResolver(names: names, loop: loop)).connect(host: host, port: port)
    }
}
