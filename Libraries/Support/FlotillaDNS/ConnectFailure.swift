import NIOCore
import NIOPosix

#if canImport(Glibc)
    import Glibc
#elseif canImport(Musl)
    import Musl
#elseif canImport(Darwin)
    import Darwin
#endif

/// Why a connection failed or was lost, in words for people.
package struct ConnectFailure {
    private let error: any Error

    package init(_ error: any Error) { self.error = error }

    /// The whole message, with the name of the target.
    package func text(of target: String) -> String {
        switch error {
        case let error as NIOConnectionError:
            // If a name has several addresses, the first error is reported.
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

    /// The reason alone, as the system gives it.
    package var reason: String {
        (error as? IOError).map { String(cString: strerror($0.errnoCode)).lowercased() } ?? "\(error)"
    }
}
