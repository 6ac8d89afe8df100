import Foundation

/// The socket calls of tests, in a form that compiles on Linux and on macOS.
package enum Sockets {
    /// Creates an IPv4 stream socket that is closed on `exec`.
    package static func tcp() throws -> Int32 {
        #if os(Linux)
            let descriptor = socket(AF_INET, Int32(SOCK_STREAM.rawValue | SOCK_CLOEXEC.rawValue), 0)
        #else
            let descriptor = socket(AF_INET, SOCK_STREAM, 0)
        #endif
        guard descriptor >= 0, fcntl(descriptor, F_SETFD, FD_CLOEXEC) == 0 else { throw SystemCallError("socket") }
        return descriptor
    }

    /// Binds a socket to a port of 127.0.0.1. After a failure, `errno` has the cause.
    package static func bind(_ descriptor: Int32, toLoopbackPort port: UInt16) -> Bool {
        var address = loopback(port)
        return call(with: &address) { systemBind(descriptor, $0, $1) }
    }

    /// Connects a socket to a port of 127.0.0.1. After a failure, `errno` has the cause.
    package static func connect(_ descriptor: Int32, toLoopbackPort port: UInt16) -> Bool {
        var address = loopback(port)
        return call(with: &address) { systemConnect(descriptor, $0, $1) }
    }

    /// Returns the port that a socket is bound to.
    package static func port(of descriptor: Int32) throws -> UInt16 {
        var address = sockaddr_in()
        guard call(with: &address, { getsockname(descriptor, $0, &$1) }) else { throw SystemCallError("getsockname") }
        return UInt16(bigEndian: address.sin_port)
    }

    private static func loopback(_ port: UInt16) -> sockaddr_in {
        var address = sockaddr_in()
        address.sin_family = sa_family_t(AF_INET)
        address.sin_port = port.bigEndian
        address.sin_addr.s_addr = UInt32(0x7f00_0001).bigEndian
        return address
    }

    private static func call(
        with address: inout sockaddr_in, _ body: (UnsafeMutablePointer<sockaddr>, inout socklen_t) -> Int32
    ) -> Bool {
        var length = socklen_t(MemoryLayout<sockaddr_in>.size)
        return withUnsafeMutablePointer(to: &address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { body($0, &length) == 0 }
        }
    }
}

// Inside `Sockets`, the type's methods hide these functions, and the name of their module depends on the platform.
private func systemBind(_ descriptor: Int32, _ address: UnsafePointer<sockaddr>, _ length: socklen_t) -> Int32 {
    bind(descriptor, address, length)
}

private func systemConnect(_ descriptor: Int32, _ address: UnsafePointer<sockaddr>, _ length: socklen_t) -> Int32 {
    connect(descriptor, address, length)
}
