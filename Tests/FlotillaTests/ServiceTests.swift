import Flotilla
import Logging
import ServiceLifecycle
import TestSupport
import Testing

/// Tests `FlotillaClient` as a service in an application's `ServiceGroup`.
@Suite(.serialized, .timeLimit(.minutes(2)), .realTime) struct ServiceTests {
    /// A service that sends one command and returns, which triggers the group's graceful shutdown.
    private struct Worker: Service {
        let client: FlotillaClient
        let notes: Notes

        func run() async throws {
            let sum = try await client.counter("counter").add(5)
            notes.add("\(sum)")
        }
    }

    @Test func `a client in a service group connects on first use, and shuts down with the group`() async throws {
        try await withNode("counter") { node, _ in
            let client = try FlotillaClient(to: node.endpoint)
            let notes = Notes()
            var configuration = ServiceGroupConfiguration(
                services: [
                    ServiceGroupConfiguration.ServiceConfiguration(service: client),
                    ServiceGroupConfiguration.ServiceConfiguration(
                        service: Worker(client: client, notes: notes),
                        successTerminationBehavior: .gracefullyShutdownGroup),
                ], logger: Logger(label: "services", factory: { _ in SwiftLogNoOpLogHandler() }))
            configuration.maximumGracefulShutdownDuration = .seconds(20)
            try await ServiceGroup(configuration: configuration).run()
            #expect(notes.all == ["5"])
            #expect(await failure { _ = try await client.counter("counter").value() }?.code == .shuttingDown)
        }
    }

    private struct Loop: Service {
        let body: @Sendable () async throws -> Void
        func run() async throws { try await body() }
    }

    @Test func `job loops and lead calls return at a graceful shutdown, whether elected or waiting`() async throws {
        try await withNode("queue", "locks") { _, client in
            let (queue, locks, notes) = (try client.queue("queue"), try client.locks("locks"), Notes())
            let worker = Loop {
                for try await job in queue.jobs() {
                    try await job.settle()
                    notes.add("worked")
                }
            }
            let candidate = Loop {
                try await locks.lead("boss") { _ in
                    notes.add("leads")
                    try await Task.sleep(for: .seconds(3_600))
                }
            }
            let group = ServiceGroup(
                services: [worker, candidate, candidate],
                logger: Logger(label: "services", factory: { _ in SwiftLogNoOpLogHandler() }))
            async let running: Void = group.run()
            try await queue.enqueue("job")
            try await eventually("both have begun") { Set(notes.all) == ["worked", "leads"] }
            await group.triggerGracefulShutdown()
            try await running
            try await eventually("nobody leads") { try await locks.holder(of: "boss") == nil }
        }
    }

    @Test func `lead and trigger return at a shutdown even if their closure throws outcomeUnknown`()
        async throws
    {
        try await withNode("locks", "tree") { _, client in
            let (locks, tree, notes) = (try client.locks("locks"), try client.tree("tree"), Notes())
            @Sendable func work(_ name: String) async throws {
                notes.add(name)
                try? await Task.sleep(for: .seconds(3_600))
                throw FlotillaError(.outcomeUnknown, "the task was cancelled after it was sent")
            }
            let loops = [
                Loop { try await locks.lead("boss") { _ in try await work("lead") } },
                Loop { try await tree.trigger(named: "t", on: "/**") { _ in try await work("trigger") } },
            ]
            let group = ServiceGroup(
                services: loops, logger: Logger(label: "services", factory: { _ in SwiftLogNoOpLogHandler() }))
            async let running: Void = group.run()
            try await eventually("both have begun") { try await tree.put("/a", "") > 0 && notes.all.count == 2 }
            await group.triggerGracefulShutdown()
            try await running
            #expect(try await locks.holder(of: "boss") == nil)
        }
    }

    @Test func `a client shuts down when the task that calls run is cancelled`() async throws {
        try await withNode("counter") { node, _ in
            let client = try FlotillaClient(to: "\(node.endpoint), \(node.endpoint)")
            #expect(try await client.counter("counter").value() == 0)
            let running = Task { try await client.run() }
            running.cancel()
            try await running.value
            #expect(await failure { _ = try await client.counter("counter").value() }?.code == .shuttingDown)
        }
    }

    @Test func `creating a client with an invalid endpoint or no endpoint throws`() async throws {
        #expect(throws: NameError.self) { try FlotillaClient(to: "somewhere") }
        #expect(throws: FlotillaError.self) { try FlotillaClient() }
        await #expect(throws: NameError.self) { try await FlotillaClient.connect(to: "127.0.0.1:7401", "somewhere") }
    }
}
