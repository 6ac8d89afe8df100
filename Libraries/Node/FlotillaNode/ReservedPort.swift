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

/// A socket that is bound to a port chosen by the operating system. It makes the port known before a node listens on
/// it, and prevents other processes from taking the port.
package final class ReservedPort: Sendable {
    package let address: NodeAddress
    /// The socket's file descriptor, or `nil` once a node has taken ownership of it.
    private let descriptor: Mutex<CInt?>

    /// Binds a socket to a free port on the address `host`.
    ///
    /// - Throws: `FlotillaError` with the code `unreachable` if `host` cannot be resolved or bound.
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
        // The port is the second 16-bit field of both IPv4 and IPv6 addresses. `sockaddr_in6` is not used, because Swift
        // 6.2 attributes its members to a private module of SwiftNIO.
        var bound = [UInt16](repeating: 0, count: MemoryLayout<sockaddr_storage>.size / 2)
        var length = socklen_t(MemoryLayout<sockaddr_storage>.size)
        let isBound =
            fcntl(descriptor, F_SETFD, FD_CLOEXEC) == 0
            && address.withSockAddr { bind(descriptor, $0, socklen_t($1)) } == 0
            && bound.withUnsafeMutableBytes {
                getsockname(descriptor, $0.baseAddress?.assumingMemoryBound(to: sockaddr.self), &length)
            } == 0
        guard isBound else {
            let error = IOError(errnoCode: errno, reason: "bind")
            close(descriptor)
            throw error
        }
        return (descriptor, UInt16(bigEndian: bound[1]))
    }
}
