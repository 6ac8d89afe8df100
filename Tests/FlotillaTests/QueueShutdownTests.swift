import Flotilla
import Logging
import ServiceLifecycle
import TestSupport
import Testing

@Suite(.timeLimit(.minutes(1)), .realTime) struct QueueShutdownTests {
    private struct Worker: Service {
        let queue: ClusterClient<Queue>
        let notes: Notes

        func run() async throws {
            for try await delivery in try await queue.consume(prefetch: 4) { notes.add("\(delivery.id)") }
        }
    }

    @Test func `a consumer ends at a graceful shutdown, and the client's other consumers continue`() async throws {
        try await withNode("queue") { _, client in
            let (queue, notes) = (try client.queue("queue"), Notes())
            let group = ServiceGroup(
                services: [Worker(queue: queue, notes: notes)],
                logger: Logger(label: "services", factory: { _ in SwiftLogNoOpLogHandler() }))
            async let running: Void = group.run()
            try await queue.enqueue("job")
            try await eventually("the worker has the job") { notes.all == ["1"] }
            var other = try await queue.consume(prefetch: 4).makeAsyncIterator()
            await group.triggerGracefulShutdown()
            try await running
            #expect(try await other.next()?.count == 2)
        }
    }
}
