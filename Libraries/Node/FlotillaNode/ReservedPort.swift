import FlotillaWire
import NIOCore
import Synchronization

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// A socket on a port that the system has chosen. So the port is known before a node listens there, and nobody else gets it.
package final class ReservedPort: Sendable {
    package let address: NodeAddress
    /// `nil` once a node has taken it.
    private let descriptor: Mutex<CInt?>

    /// - Throws: `FlotillaError` with `unreachable` if the host has no such address.
    package init(on host: String) throws(FlotillaError) {
        do {
            let (descriptor, port) = try Self.bindSocket(to: try SocketAddress.makeAddressResolvingHost(host, port: 0))
            self.descriptor = Mutex(descriptor)
            address = NodeAddress(host: host, port: port)
        } catch { throw FlotillaError(.unreachable, "can't listen on \(host): \(error)") }
    }

    deinit { if let descriptor = releaseDescriptor() { close(descriptor) } }

    /// Transfers ownership of the socket to the caller. Later calls return `nil`.
    func releaseDescriptor() -> CInt? { descriptor.withLock { $0.take() } }

    private static func bindSocket(to address: SocketAddress) throws(IOError) -> (descriptor: CInt, port: UInt16) {
        #if canImport(Glibc)
            let descriptor = socket(address.protocol.rawValue, CInt(SOCK_STREAM.rawValue), 0)
        #else
            let descriptor = socket(address.protocol.rawValue, SOCK_STREAM, 0)
        #endif
        guard descriptor >= 0 else { throw IOError(errnoCode: errno, reason: "socket") }
        // The port is at the same place in the addresses of both versions of IP.
        var bound = sockaddr_in6()
        var length = socklen_t(MemoryLayout<sockaddr_in6>.size)
        let isBound =
            fcntl(descriptor, F_SETFD, FD_CLOEXEC) == 0
            && address.withSockAddr { bind(descriptor, $0, socklen_t($1)) } == 0
            && withUnsafeMutablePointer(to: &bound) {
                $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { getsockname(descriptor, $0, &length) }
            } == 0
        guard isBound else {
            let error = IOError(errnoCode: errno, reason: "bind")
            close(descriptor)
            throw error
        }
        return (descriptor, UInt16(bigEndian: bound.sin6_port))
    }
}
