import Foundation
import Logging
import ServiceLifecycle

/// Reports a program's state to systemd, by sending datagrams to the socket that `NOTIFY_SOCKET` names. Does nothing if
/// that variable is not set.
///
/// The manager is the last service in its group and is therefore stopped first, so it can report the start of the
/// shutdown.
package struct ServiceManager: Service {
    /// The value of `NOTIFY_SOCKET`: a path, or `@` followed by an abstract socket name.
    private let socketName: String?
    private let logger: Logger

    /// Creates a manager that reads `NOTIFY_SOCKET` from `environment`.
    ///
    /// - Parameter logger: receives a warning for each notification that can't be sent.
    package init(environment: [String: String] = ProcessInfo.processInfo.environment, logger: Logger) {
        socketName = environment["NOTIFY_SOCKET"].flatMap { $0.isEmpty ? nil : $0 }
        self.logger = logger
    }

    /// Reports what the program is doing during startup. `systemctl status` shows the text.
    package func tellStatus(_ text: String) { tell([], status: text) }

    /// Sends `READY=1`, for which `systemctl start` waits. Called by `Readiness` once all ports are listening.
    func tellReady() { tell(["READY=1"], status: "Serving") }

    /// Waits until graceful shutdown begins, and then sends `STOPPING=1` to systemd.
    package func run() async throws {
        try await gracefulShutdown()
        tell(["STOPPING=1"], status: "Stopping")
    }

    private func tell(_ lines: [String], status: String) {
        guard let socketName else { return }
        // Replace control characters with spaces, because systemd would parse the text after a line feed as a separate
        // notification.
        let status = status.utf8.map { $0 < UInt8(ascii: " ") ? UInt8(ascii: " ") : $0 }
        let message = Array((lines + ["STATUS="]).joined(separator: "\n").utf8) + status
        do { try Self.send(message, to: socketName) } catch {
            logger.warning("NOTIFY_SOCKET: systemd can't be notified at \(socketName): \(error.reason)")
        }
    }
}

extension ServiceManager {
    struct Failure: Error {
        let reason: String
        static var ofLastCall: Failure { Failure(reason: String(cString: strerror(errno))) }
    }

    #if canImport(Glibc)
        static let datagrams = Int32(SOCK_DGRAM.rawValue | SOCK_CLOEXEC.rawValue)
    #else
        static let datagrams = SOCK_DGRAM
    #endif

    /// Sends one datagram to systemd. Blocks while the socket's buffer is full, because the service would never finish
    /// starting if `READY=1` were dropped.
    private static func send(_ message: [UInt8], to name: String) throws(Failure) {
        let socket = socket(AF_UNIX, datagrams, 0)
        guard socket >= 0 else { throw .ofLastCall }
        defer { close(socket) }
        while try withAddress(of: name, { sendto(socket, message, message.count, 0, $0, $1) }) < 0 {
            guard errno == EINTR else { throw .ofLastCall }
        }
    }

    /// Calls `body` with the `sockaddr` of the Unix domain socket `name`, and with the length of that address.
    static func withAddress<Value>(
        of name: String, _ body: (UnsafePointer<sockaddr>, socklen_t) -> Value
    ) throws(Failure) -> Value {
        var path = Array(name.utf8)
        switch path.first {
        // An abstract socket name begins with a NUL byte, and is delimited by the address length instead of a
        // terminator.
        case UInt8(ascii: "@"): path[0] = 0
        case UInt8(ascii: "/"): path.append(0)
        default: throw Failure(reason: "it begins neither with / nor with @")
        }
        var address = sockaddr_un()
        let room = MemoryLayout.size(ofValue: address.sun_path)
        guard path.count <= room else { throw Failure(reason: "it is too long for a socket") }
        address.sun_family = sa_family_t(AF_UNIX)
        withUnsafeMutableBytes(of: &address.sun_path) { $0.copyBytes(from: path) }
        let length = socklen_t(MemoryLayout<sockaddr_un>.size - room + path.count)
        return withUnsafePointer(to: address) {
            $0.withMemoryRebound(to: sockaddr.self, capacity: 1) { body($0, length) }
        }
    }
}
