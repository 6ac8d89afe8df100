import FlotillaClient
import FlotillaEmbedded
import FlotillaMachines
import FlotillaTestNode
import Foundation
import Hummingbird
import Logging
import NIOCore
import ServiceLifecycle
import TestSupport
import Testing

#if canImport(FoundationNetworking)
    import FoundationNetworking
#endif

/// Tests a `StoreService` that runs in a `ServiceGroup` with other services.
@Suite(.serialized, .timeLimit(.minutes(3)), .realTime) final class ServiceGroupTests {
    private let directory = NSTemporaryDirectory() + "flotilla-group-" + UUID().uuidString
    private let log = LoggedLines()
    private let ports: [UInt16]

    init() throws { ports = try FreePorts.find(2) }

    deinit { try? FileManager.default.removeItem(atPath: directory) }

    private var logger: Logger { Logger(label: "group") { [log] _ in LoggedLinesHandler(lines: log) } }

    /// Creates the service of the first node of a store with `nodes` nodes.
    private func store(nodes: Int = 1, machine: String = "kv") throws -> StoreService {
        let addresses = ports.prefix(nodes).map { "127.0.0.1:\($0)" }
        return try StoreService(
            at: addresses[0], among: addresses, in: directory, id: "settings", machine: machine, logger: logger)
    }

    /// Creates an HTTP server that serves a value from the store, and a stream that yields the server's port once it is
    /// listening.
    private func makeServer(on store: StoreService) -> (service: some Service, port: AsyncStream<Int>) {
        let router = Router()
        router.get("greeting") { _, _ in try await store.get("greeting") ?? "nothing" }
        let (port, listening) = AsyncStream.makeStream(of: Int.self)
        var app = Application(
            router: router, configuration: ApplicationConfiguration(address: .hostname("127.0.0.1", port: 0)),
            onServerRunning: { listening.yield($0.localAddress?.port ?? 0) }, logger: logger)
        app.addServices(store)
        app.beforeServerStarts { try await store.waitForLeader() }
        return (app, port)
    }

    @Test func `an HTTP server serves values from the store, and both shut down gracefully`() async throws {
        let store = try store()
        let (server, listening) = makeServer(on: store)
        let group = ServiceGroup(services: [server], logger: logger)
        let running = Task { try await group.run() }
        let port = try #require(await listening.first { _ in true })
        try await store.put("greeting", "hello")
        let url = try #require(URL(string: "http://127.0.0.1:\(port)/greeting"))
        let (body, _) = try await URLSession.shared.data(from: url)
        #expect(String(decoding: body, as: UTF8.self) == "hello")
        await group.triggerGracefulShutdown()
        try await running.value
    }

    /// The HTTP server does not start until the store exists, and the group stops the server before the store.
    @Test func `an application can be shut down while it waits for the store's other nodes`() async throws {
        let (server, _) = makeServer(on: try store(nodes: 2))
        let group = ServiceGroup(services: [server], logger: logger)
        let running = Task { try await group.run() }
        try await eventually("the log names who is missing") {
            log.contain("waiting for store settings", "127.0.0.1:\(ports[1])")
        }
        await group.triggerGracefulShutdown()
        try await running.value
    }

    private struct Worker: Service {
        let work: @Sendable () async throws -> Void
        func run() async throws { try await work() }
    }

    /// Runs a store and a worker, and shuts both down gracefully once the log contains a text.
    private func shutDown(
        _ store: StoreService, after text: String, _ work: @escaping @Sendable () async throws -> Void
    ) async throws {
        let group = ServiceGroup(services: [store, Worker(work: work)], logger: logger)
        async let running: Void = group.run()
        try await eventually(text) { log.contain(text) }
        await group.triggerGracefulShutdown()
        try await running
    }

    @Test func `a worker can be stopped before its store is ready`() async throws {
        let store = try store(nodes: 2)
        try await shutDown(store, after: "waiting for store") { [log] in
            guard try await store.waitUntilReady() else { return log.add("stopped before ready") }
            for try await mail in try await store.client.create("mails", of: Queue.self).jobs() {
                try await mail.settle()
            }
        }
        #expect(log.contain("stopped before ready"))
    }

    @Test func `create throws if the store is still missing during a graceful shutdown`() async throws {
        let store = try store(nodes: 2)
        try await shutDown(store, after: "waiting for store") {
            try await store.waitForLeader()
            await #expect(throws: FlotillaError.self) {
                try await store.client.create("mails", of: Queue.self, timeout: .milliseconds(100))
            }
        }
    }

    @Test func `a loop over session messages finishes at a graceful shutdown`() async throws {
        let store = try store()
        try await shutDown(store, after: "reading messages") { [log] in
            #expect(try await store.waitUntilReady())
            let (_, messages) = try await store.keyValue.messages()
            log.add("reading messages")
            for try await _ in messages {}
            #expect(Task.isShuttingDownGracefully && !Task.isCancelled)
        }
    }

    @Test func `starting a second node on a locked data directory fails with a retryable error`() async throws {
        let (first, second) = (try store(), try store())
        try await shutDown(first, after: "second start failed") { [log] in
            try await first.waitUntilReady()
            let error = await #expect(throws: (any Error).self) { try await second.run() }
            #expect(!(error is FlotillaError) && (error as? any FlotillaFailure)?.isRetryable == true)
            log.add("second start failed")
            try await gracefulShutdown()
        }
    }

    /// The shutdown must close the session. Otherwise the queue would hold the message for a minute, until the old
    /// session's lease expires.
    @Test func `an unsettled message is redelivered promptly after the application restarts`() async throws {
        for count in 1...2 as ClosedRange<UInt32> {
            let store = try store(machine: "queue")
            let group = ServiceGroup(services: [store], logger: logger)
            let running = Task { try await group.run() }
            try await store.waitForLeader()
            let queue = store.cluster(of: Queue.self)
            if count == 1 { _ = try await queue.process(.enqueue(ByteBuffer(string: "job"))) }
            let consumer = try await queue.consume(prefetch: 1)
            var messages = consumer.makeAsyncIterator()
            let delivery = try #require(try await messages.next())
            #expect(delivery.body == ByteBuffer(string: "job") && delivery.count == count)
            await group.triggerGracefulShutdown()
            try await running.value
        }
    }
}
