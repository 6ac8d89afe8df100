import NIOCore
import NIOPosix

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// A human-readable description of why a connection attempt failed or a connection was lost.
package struct ConnectFailure {
    private let error: any Error

    package init(_ error: any Error) { self.error = error }

    /// Returns a complete error message that begins with `target`, a description of the remote side.
    package func text(of target: String) -> String {
        switch error {
        case let error as NIOConnectionError:
            // If the host name resolved to several addresses, report the error of the first connection attempt.
            if let first = error.connectionErrors.first { return ConnectFailure(first.error).text(of: target) }
            let reason = error.dnsAError ?? error.dnsAAAAError
            return reason.map { ConnectFailure($0).text(of: target) } ?? "\(target) has no address to connect to"
        case let error as HostNameError: return "\(target) can't be reached: \(error)"
        case ChannelError.connectTimeout(let time):
            return "\(target) did not accept the connection within \(time.nanoseconds / 1_000_000) ms"
        case let error as IOError where error.errnoCode == ECONNREFUSED: return "\(target) refused the connection"
        default: return "\(target) can't be reached: \(reason)"
        }
    }

    /// The operating system's description of the error, without the name of the remote side.
    package var reason: String {
        (error as? IOError).map { String(cString: strerror($0.errnoCode)).lowercased() } ?? "\(error)"
    }
}
