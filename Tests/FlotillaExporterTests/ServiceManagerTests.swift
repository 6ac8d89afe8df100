import Foundation
import InMemoryLogging
import Logging
import ServiceLifecycle
import Synchronization
import TestSupport
import Testing

@testable import FlotillaServing

/// The directory for the tests' sockets. A socket's path is limited to 103 bytes on macOS and to 107 on Linux, so a
/// temporary directory with a long path would make the socket's path too long.
private let socketDirectory: String = NSTemporaryDirectory().utf8.count <= 80 ? NSTemporaryDirectory() : "/tmp/"

/// Tests the notifications that a service sends to systemd.
@Suite(.timeLimit(.minutes(1)), .realTime, .serialized) struct ServiceManagerTests {
    /// A datagram socket that stands in for systemd's notification socket.
    private final class Listener: Sendable {
        let name: String
        private let descriptor = socket(AF_UNIX, ServiceManager.datagrams, 0)

        init(beginning: String = socketDirectory) throws {
            name = "\(beginning)flotilla-\(UInt32.random(in: .min ... .max))"
            let status = try ServiceManager.withAddress(of: name) { bind(descriptor, $0, $1) }
            try #require(status == 0)
        }

        deinit {
            close(descriptor)
            if name.hasPrefix("/") { unlink(name) }
        }

        /// Returns the messages that have arrived since the last call.
        func messages() -> [String] {
            var messages: [String] = []
            var bytes = [UInt8](repeating: 0, count: 4_096)
            while case let count = recv(descriptor, &bytes, bytes.count, Int32(MSG_DONTWAIT)), count >= 0 {
                messages.append(String(decoding: bytes.prefix(count), as: UTF8.self))
            }
            return messages
        }
    }

    private struct Work: Service {
        let body: @Sendable () async throws -> Void
        func run() async throws { try await body() }
    }

    private let log = InMemoryLogHandler()
    private var logger: Logger { Logger(label: "test") { _ in log } }

    private func manager(at name: String?) -> ServiceManager {
        ServiceManager(environment: name.map { ["NOTIFY_SOCKET": $0] } ?? [:], logger: logger)
    }

    #if os(Linux)
        private static let beginnings = [socketDirectory, "@"]
    #else
        private static let beginnings = [socketDirectory]
    #endif

    @Test(arguments: beginnings) func `notifications reach path and abstract sockets`(beginning: String) throws {
        let listener = try Listener(beginning: beginning)
        let manager = manager(at: listener.name)
        manager.tellStatus("Recovering")
        manager.tellReady()
        #expect(listener.messages() == ["STATUS=Recovering", "READY=1\nSTATUS=Serving"])
    }

    @Test func `a program is ready only when its last port listens`() async throws {
        let listener = try Listener()
        let readiness = Readiness(of: "etcd", under: manager(at: listener.name)) { logger.notice("\($0)") }
        readiness.addListener()(["http://a", "http://b"])
        let pagesListen = readiness.addListener()
        let running = Task { try await readiness.run() }
        running.cancel()
        _ = await running.result
        #expect(listener.messages().isEmpty && log.entries.isEmpty)
        pagesListen([])
        #expect(listener.messages() == ["READY=1\nSTATUS=Serving"])
        #expect(log.entries.map(\.message) == ["ready etcd http://a http://b"])
    }

    @Test func `a line feed in a status cannot inject another notification`() throws {
        let listener = try Listener()
        manager(at: listener.name).tellStatus("data\r\nREADY=1")
        #expect(listener.messages() == ["STATUS=data  READY=1"])
    }

    @Test func `systemd is notified of a shutdown before the other services stop`() async throws {
        let listener = try Listener()
        let (starts, started) = AsyncStream.makeStream(of: Void.self)
        let work = Work {
            #expect(listener.messages().isEmpty)
            started.yield()
            try await gracefulShutdown()
            #expect(listener.messages() == ["STOPPING=1\nSTATUS=Stopping"])
        }
        let group = ServiceProgram.group(of: [work], under: manager(at: listener.name), logger: logger)
        async let running: Void = group.run()
        for await _ in starts { break }
        await group.triggerGracefulShutdown()
        try await running
    }

    @Test func `a failing service ends the group with its error and sends no notification`() async throws {
        let listener = try Listener()
        let work = Work { throw ServiceSettingError("listen", "in use") }
        let group = ServiceProgram.group(of: [work], under: manager(at: listener.name), logger: logger)
        await #expect(throws: ServiceSettingError.self) { try await group.run() }
        #expect(listener.messages().isEmpty)
    }

    @Test func `an unusable NOTIFY_SOCKET logs a warning, and an unset or empty one is ignored`() throws {
        let gone = try Listener().name
        let long = NSTemporaryDirectory() + String(repeating: "x", count: 200)
        for name in [nil, "", gone, long, "notify"] { manager(at: name).tellReady() }
        let reasons = [
            "\(gone): No such file or directory", "\(long): it is too long for a socket",
            "notify: it begins neither with / nor with @",
        ]
        let warnings = log.entries.filter { $0.level >= .warning }.map(\.message.description)
        #expect(warnings == reasons.map { "NOTIFY_SOCKET: systemd can't be notified at \($0)" })
    }
}
