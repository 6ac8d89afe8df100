import Flotilla
import Logging
import ServiceLifecycle
import TestSupport
import Testing

/// Tests that a graceful shutdown interrupts waits for new work, and lets work in progress finish.
@Suite(.serialized, .timeLimit(.minutes(1)), .realTime) struct GracefulShutdownTests {
    private struct Worker: Service {
        let work: @Sendable () async throws -> Void
        func run() async throws { try await work() }
    }

    /// Runs `work` as a service, and triggers a graceful shutdown once the work has added its first note. Returns all
    /// notes.
    private func shutDown(_ work: @escaping @Sendable (Notes) async throws -> Void) async throws -> [String] {
        let notes = Notes()
        let group = ServiceGroup(services: [Worker { try await work(notes) }], logger: Logger(label: "services"))
        async let running: Void = group.run()
        try await eventually("the work has begun") { !notes.all.isEmpty }
        await group.triggerGracefulShutdown()
        try await running
        return notes.all
    }

    enum Wait: CaseIterable { case messages, watch, answers, changes, jobs, consume, lead, trigger }

    private func wait(_ wait: Wait, _ client: FlotillaClient, _ received: @escaping @Sendable () -> Void) async throws {
        let tree = try client.tree("tree")
        switch wait {
        case .messages: for try await _ in try await tree.messages().messages { received() }
        case .watch: for try await _ in try await tree.watch("/*", startingWithItems: true) { received() }
        case .answers: for try await _ in tree.answers(to: .revision) { received() }
        case .changes:
            try await tree.withProjection(of: "/*", as: Int.self) { for await _ in $0.changes { received() } }
        case .jobs: for try await _ in try client.queue("queue").jobs() { received() }
        case .consume: for try await _ in try await client.queue("queue").consume(prefetch: 1) { received() }
        case .trigger: try await tree.trigger(named: "trigger", on: "/*") { _ in received() }
        case .lead:
            try await client.locks("locks").lead("leader") { _ in
                received()
                try await Task.sleep(for: .seconds(3_600))
            }
        }
    }

    @Test(arguments: Wait.allCases)
    func `a shutdown ends a wait for new work without an error or further deliveries`(kind: Wait) async throws {
        try await withNode("tree", "queue", "locks") { _, client in
            try await client.tree("tree").put("/a", json: 1)
            try await client.queue("queue").enqueue("job")
            let notes = try await shutDown { notes in
                if [.messages, .trigger].contains(kind) { notes.add("waiting") }
                try await wait(kind, client) { notes.add("received") }
                try await wait(kind, client) { notes.add("late") }
                notes.add("ended")
            }
            #expect(notes.last == "ended" && !notes.contains("late"))
        }
    }

    @Test func `during a shutdown, a watch delivers its received changes and a listing completes`() async throws {
        try await withNode("tree") { _, client in
            let tree = try client.tree("tree")
            for path in ["/a", "/b"] as [TreePath] { try await tree.put(path, "") }
            let notes = try await shutDown { notes in
                for try await change in try await tree.watch("/*", startingWithItems: true) {
                    notes.add("watched \(change.path)")
                    try await gracefulShutdown()
                }
                for try await item in tree.list("/*") { notes.add("listed \(item.path)") }
            }
            #expect(notes == ["watched /a", "watched /b", "listed /a", "listed /b"])
        }
    }

    @Test func `work under a lock, a lease and a projection can finish during a shutdown`() async throws {
        try await withNode("tree", "locks") { _, client in
            let (tree, locks) = (try client.tree("tree"), try client.locks("locks"))
            let notes = try await shutDown { notes in
                try await locks.withLock("a") { _ in
                    try await tree.withLease(.seconds(60)) { _ in
                        try await tree.withProjection(of: "/*", as: Int.self) { numbers in
                            notes.add("working")
                            try await gracefulShutdown()
                            try await numbers.wait(forRevision: tree.put("/a", json: 1))
                            try await locks.withLock("b") { _ in notes.add("finished") }
                        }
                    }
                }
            }
            #expect(notes == ["working", "finished"])
        }
    }

    @Test func `a queue consumer keeps working after the service that created it has shut down`() async throws {
        try await withNode("queue") { _, client in
            let queue = try client.queue("queue")
            let (consumers, created) = AsyncStream.makeStream(of: QueueConsumer.self)
            _ = try await shutDown { notes in
                created.yield(try await queue.consume(prefetch: 1))
                notes.add("subscribed")
                try await gracefulShutdown()
            }
            try await queue.enqueue("job")
            let consumer = try #require(await consumers.first { _ in true })
            #expect(try await consumer.first { _ in true }?.body == ByteBuffer(string: "job"))
        }
    }

    @Test func `during a shutdown, the wait for a lock is cancelled after the client's timeout`() async throws {
        try await withNode("locks") { node, client in
            var configuration = ClientConfiguration()
            configuration.timeout = .seconds(2)
            let other = try FlotillaClient(to: node.endpoint, configuration: configuration)
            let locks = try client.locks("locks")
            try await locks.withLock("a") { _ in
                let notes = try await shutDown { notes in
                    notes.add("waiting")
                    await #expect(throws: CancellationError.self) {
                        try await other.locks("locks").withLock("a") { _ in notes.add("acquired") }
                    }
                }
                #expect(notes == ["waiting"])
                try await eventually("the claim is withdrawn") { try await locks.holder(of: "a")?.waiting == 0 }
            }
            await other.shutdown()
        }
    }

    @Test(arguments: [false, true])
    func `during a shutdown, a stalled pipeline closes and reports every submitted command`(isFull: Bool) async throws {
        try await withNode("counter") { node, _ in
            var configuration = ClientConfiguration()
            configuration.timeout = .seconds(2)
            let client = try FlotillaClient(to: node.endpoint, configuration: configuration)
            let pipeline = try client.counter("counter").pipeline(openCommands: 1, timeout: .seconds(1))
            let notes = try await shutDown { notes in
                func submit(_ number: UInt64) async throws {
                    try await pipeline.submit(Counter.Command(amount: 1), correlation: number)
                }
                notes.add("working")
                try await gracefulShutdown()
                try await submit(1)
                if isFull { await #expect(throws: CancellationError.self) { try await submit(2) } }
                for await batch in pipeline.notifications { notes.add("\(batch.commands.map(\.correlation))") }
                await #expect(throws: CancellationError.self) { try await submit(3) }
            }
            #expect(notes == ["working", "[1]"])
            await client.shutdown()
        }
    }

    @Test func `keepLease revokes its lease and returns at a graceful shutdown`() async throws {
        try await withNode("tree") { _, client in
            let tree = try client.tree("tree")
            _ = try await shutDown { notes in
                try await tree.keepLease(.seconds(3_600)) { lease in
                    try await tree.put("/worker", "", lifetime: .lease(lease))
                    notes.add("registered")
                    try await Task.sleep(for: .seconds(3_600))
                }
                await #expect(throws: CancellationError.self) { try await tree.keepLease(.seconds(60)) { _ in 1 } }
            }
            try await eventually("the key is deleted") { try await !tree.exists("/worker") }
        }
    }
}
