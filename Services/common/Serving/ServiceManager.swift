import Foundation
import Logging
import ServiceLifecycle

/// Reports a program's state to systemd, by datagrams to the socket that `NOTIFY_SOCKET` names. Without that variable
/// it does nothing.
///
/// As the last service of a group it is stopped first, so it can report that the group begins to stop.
package struct ServiceManager: Service {
    /// A path, or `@` and an abstract name.
    private let socketName: String?
    private let logger: Logger

    /// The manager of a process.
    ///
    /// - Parameter logger: gets a warning for each message that can't be sent.
    package init(environment: [String: String] = ProcessInfo.processInfo.environment, logger: Logger) {
        socketName = environment["NOTIFY_SOCKET"].flatMap { $0.isEmpty ? nil : $0 }
        self.logger = logger
    }

    /// Reports what the program is doing before it serves. `systemctl status` shows the text.
    package func tellStatus(_ text: String) { tell([], status: text) }

    /// Reports that the program is ready. `systemctl start` waits for this. `Readiness` decides when.
    func tellReady() { tell(["READY=1"], status: "Serving") }

    /// Waits until the group begins to shut down, and reports that.
    package func run() async throws {
        try await gracefulShutdown()
        tell(["STOPPING=1"], status: "Stopping")
    }

    private func tell(_ lines: [String], status: String) {
        guard let socketName else { return }
        // What follows a line feed would be a message of its own.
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

    /// Blocks while the socket is full. If `READY=1` were dropped, the start of the service would never complete.
    private static func send(_ message: [UInt8], to name: String) throws(Failure) {
        let socket = socket(AF_UNIX, datagrams, 0)
        guard socket >= 0 else { throw .ofLastCall }
        defer { close(socket) }
        while try withAddress(of: name, { sendto(socket, message, message.count, 0, $0, $1) }) < 0 {
            guard errno == EINTR else { throw .ofLastCall }
        }
    }

    /// Calls a function with the address of a socket and its length.
    static func withAddress<Value>(
        of name: String, _ body: (UnsafePointer<sockaddr>, socklen_t) -> Value
    ) throws(Failure) -> Value {
        var path = Array(name.utf8)
        switch path.first {
        // An abstract name begins with a zero, and the length of the address says where it ends.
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
